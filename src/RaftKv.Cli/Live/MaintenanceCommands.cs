using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv compact</c>, <c>disarm</c> and <c>activate-format</c>.</summary>
internal static class MaintenanceCommands
{
    public static Command CreateCompactCommand(ToolOutput output, ClusterConnectionOptions options)
    {
        Argument<long> revision = new("revision") { Description = "the oldest revision that stays readable" };
        Option<bool> yesOption = ToolOutput.YesOption();
        Command command = new("compact", "discard the history before a revision") { revision, yesOption };
        return options.Bind(command, async (cluster, parsed, format, cancellationToken) =>
        {
            long oldestRevision = parsed.GetValue(revision) is > 0 and var value ? value : throw new IOException("The revision must be 1 or more.");
            output.Confirm(parsed.GetValue(yesOption),
                $"All history before revision {oldestRevision} will be lost, and watches that are further behind will fail.");
            await cluster.CompactAsync(oldestRevision, cancellationToken).ConfigureAwait(false);
            output.Report(format, new JsonObject { ["compacted"] = oldestRevision }, $"History is kept from revision {oldestRevision} on.");
        });
    }

    public static Command CreateDisarmCommand(ToolOutput output, ClusterConnectionOptions options) => options.Bind(
        new Command("disarm", "clear all alarms; an alarm is raised again if its cause persists"),
        async (cluster, _, format, cancellationToken) =>
        {
            IReadOnlyList<string> clearedAlarms = await cluster.DisarmAlarmsAsync(cancellationToken).ConfigureAwait(false);
            output.Write(format, new JsonObject { ["ended"] = new JsonArray([.. clearedAlarms.Select(alarm => JsonValue.Create(alarm))]) });
        });

    public static Command CreateActivateFormatCommand(ToolOutput output, ClusterConnectionOptions options)
    {
        Option<bool> yesOption = ToolOutput.YesOption();
        Command command = new("activate-format", "applications with ActivatesFormats off: complete an upgrade") { yesOption };
        return options.Bind(command, async (cluster, parsed, format, cancellationToken) =>
        {
            output.Confirm(parsed.GetValue(yesOption), "Older releases may not be able to open the members afterwards.");
            await cluster.ChangeMembersAsync(new() { Action = MembershipAction.ActivateFormat }, cancellationToken).ConfigureAwait(false);
            output.Report(format, new JsonObject { ["activated"] = true }, "The newest format is active.");
        });
    }
}
