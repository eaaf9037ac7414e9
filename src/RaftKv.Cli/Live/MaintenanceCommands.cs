using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv compact</c>, <c>disarm</c> and <c>activate-format</c>.</summary>
internal static class MaintenanceCommands
{
    public static Command CreateCompactCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<long> revisionArgument = new("revision") { Description = "the oldest revision that stays readable" };
        Option<bool> yesOption = CommandOutputWriter.CreateYesOption();
        Command command = new("compact", "discard the history before a revision") { revisionArgument, yesOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            long oldestRevision = parsed.GetValue(revisionArgument) is > 0 and var value
                ? value
                : throw new IOException("The revision must be 1 or more.");
            output.RequireConfirmation(parsed.GetValue(yesOption),
                $"All history before revision {oldestRevision} will be lost, and watches that are further behind will fail.");
            await cluster.CompactAsync(oldestRevision, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(
                format, new JsonObject { ["compacted"] = oldestRevision }, $"The history before revision {oldestRevision} is discarded.");
        });
    }

    public static Command CreateDisarmCommand(CommandOutputWriter output, ClusterConnectionOptions options) => options.AddOptionsAndAction(
        new Command("disarm", "clear all alarms; an alarm is raised again if its cause persists"),
        async (cluster, _, format, cancellationToken) =>
        {
            IReadOnlyList<string> clearedAlarms = await cluster.DisarmAlarmsAsync(cancellationToken).ConfigureAwait(false);
            output.Write(format, new JsonObject { ["ended"] = new JsonArray([.. clearedAlarms.Select(alarm => JsonValue.Create(alarm))]) });
        });

    public static Command CreateActivateFormatCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Option<bool> yesOption = CommandOutputWriter.CreateYesOption();
        Command command = new("activate-format", "applications with ActivatesFormats off: complete an upgrade") { yesOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            output.RequireConfirmation(parsed.GetValue(yesOption), "Older releases may not be able to open the members afterwards.");
            await cluster.ChangeMembersAsync(new() { Action = MembershipAction.ActivateFormat }, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(format, new JsonObject { ["activated"] = true }, "The newest format is active.");
        });
    }
}
