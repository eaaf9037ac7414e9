using System.Text;
using RaftKv.Cli.Settings;

namespace RaftKv.Cli;

/// <summary>What <c>--help</c> prints for a server.</summary>
internal static class ServerHelpText
{
    public static string Text { get; } = Compose();

    private static string Compose()
    {
        StringBuilder text = new("""
            Usage:
              raftkv serve [flags]    run a server that speaks the etcd v3 API

            You can also set each flag as an environment variable, such as ETCD_DATA_DIR for --data-dir.


            """);
        foreach (FlagDefinition flag in FlagTable.SupportedFlags)
        {
            text.Append("  --").AppendJoin(", --", flag.NameAndAliases).Append(" '").Append(flag.Default).Append("'\n");
            text.Append("      ").Append(flag.Help).Append('\n');
        }
        text.Append("\nAccepted without effect:\n");
        foreach (IGrouping<string, FlagDefinition> group in FlagTable.IgnoredFlags.GroupBy(flag => flag.Help))
            text.Append("  --").AppendJoin(", --", group.Select(flag => flag.Name)).Append("\n      ").Append(group.Key).Append('\n');
        return text.ToString();
    }
}
