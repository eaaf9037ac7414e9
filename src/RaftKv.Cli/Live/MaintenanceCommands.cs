using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv compact</c>, <c>disarm</c> and <c>activate-format</c>.</summary>
internal static class MaintenanceCommands
{
    public static Command Compact(ToolOutput output, ClusterOptions options)
    {
        Argument<long> revision = new("revision") { Description = "the oldest revision that stays readable" };
        Option<bool> isSure = ToolOutput.Yes();
        Command command = new("compact", "discard the history before a revision") { revision, isSure };
        return options.Bind(command, async (cluster, parsed, format, cancellationToken) =>
        {
            long kept = parsed.GetValue(revision) is > 0 and var given ? given : throw new IOException("The revision must be 1 or more.");
            output.Confirm(parsed.GetValue(isSure),
                $"All history before revision {kept} will be lost, and watches that are further behind will fail.");
            await cluster.CompactAsync(kept, cancellationToken).ConfigureAwait(false);
            output.Report(format, new JsonObject { ["compacted"] = kept }, $"History is kept from revision {kept} on.");
        });
    }

    public static Command Disarm(ToolOutput output, ClusterOptions options) => options.Bind(
        new Command("disarm", "clear all alarms; an alarm is raised again if its cause persists"),
        async (cluster, _, format, cancellationToken) =>
        {
            IReadOnlyList<string> ended = await cluster.DisarmAsync(cancellationToken).ConfigureAwait(false);
            output.Write(format, new JsonObject { ["ended"] = new JsonArray([.. ended.Select(alarm => JsonValue.Create(alarm))]) });
        });

    public static Command ActivateFormat(ToolOutput output, ClusterOptions options)
    {
        Option<bool> isSure = ToolOutput.Yes();
        Command command = new("activate-format", "applications with ActivatesFormats off: complete an upgrade") { isSure };
        return options.Bind(command, async (cluster, parsed, format, cancellationToken) =>
        {
            output.Confirm(parsed.GetValue(isSure), "Older releases may not be able to open the members afterwards.");
            await cluster.ChangeMembersAsync(new() { Action = MembershipAction.ActivateFormat }, cancellationToken).ConfigureAwait(false);
            output.Report(format, new JsonObject { ["activated"] = true }, "The newest format is active.");
        });
    }
}
