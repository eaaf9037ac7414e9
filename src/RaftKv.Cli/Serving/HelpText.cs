using System.Text;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli;

/// <summary>What <c>--help</c> prints for a server.</summary>
internal static class HelpText
{
    public static string Text { get; } = Compose();

    private static string Compose()
    {
        StringBuilder text = new("""
            Usage:
              raftkv serve [flags]    run a server that speaks the etcd v3 API

            Each flag can be set as an environment variable too, --data-dir as ETCD_DATA_DIR.


            """);
        foreach (Flag flag in FlagTable.All.Values.Where(flag => flag.Help.Length > 0))
        {
            text.Append("  --").Append(flag.Name).Append(" '").Append(flag.Default).Append("'\n");
            text.Append("      ").Append(flag.Help).Append('\n');
        }
        text.Append("\nAccepted without effect: ");
        text.AppendJoin(", ", FlagTable.WithoutEffect().Select(flag => flag.Name).Order(StringComparer.Ordinal));
        return text.Append('\n').ToString();
    }
}
