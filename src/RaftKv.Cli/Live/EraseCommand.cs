using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv erase</c>: removes deleted and overwritten data from the files of all members.</summary>
internal static class EraseCommand
{
    private const string Warning = "All history will be lost, watches that are behind will fail, and files that members have set aside as damaged "
        + "will be deleted. Backups are not deleted.";

    private static readonly TimeSpan PollPause = TimeSpan.FromMilliseconds(500);

    public static Command Create(ToolOutput output, ClusterOptions options)
    {
        Option<bool> isSure = ToolOutput.Yes();
        Option<bool> looks = new("--status") { Description = "show the progress of the last erasure, and start none" };
        Option<int> wait = new("--wait")
        {
            Description = "how many seconds to wait for the members, which continue afterward",
            DefaultValueFactory = static _ => (int)Erasure.StoreErasure.DefaultTimeout.TotalSeconds,
        };
        Command command = new("erase", "remove deleted and overwritten data from the files of all members") { isSure, looks, wait };
        return options.BindWithExitCode(command, async (cluster, parsed, format, cancellationToken) =>
        {
            int seconds = parsed.GetValue(wait) is >= 0 and var given ? given : throw new IOException("--wait takes 0 or more seconds.");
            JsonObject status = parsed.GetValue(looks)
                ? await ReadAsync(cluster.GetErasureStatusAsync(cancellationToken)).ConfigureAwait(false)
                : await EraseAsync(output, cluster, parsed.GetValue(isSure), TimeSpan.FromSeconds(seconds), cancellationToken).ConfigureAwait(false);
            output.Report(format, status, (string)status[ErasureJson.Summary]!);
            return (bool)status[ErasureJson.Complete]! ? 0 : 1;
        });
    }

    private static async Task<JsonObject> EraseAsync(
        ToolOutput output, IOperatedCluster cluster, bool isSure, TimeSpan patience, CancellationToken cancellationToken)
    {
        output.Confirm(isSure, Warning);
        JsonObject status = await ReadAsync(cluster.EraseAsync(cancellationToken)).ConfigureAwait(false);
        TimeProvider time = TimeProvider.System;
        for (long start = time.GetTimestamp(); (bool)status[ErasureJson.Running]! && time.GetElapsedTime(start) < patience;)
        {
            output.Waiting("the members are erasing their files");
            await Task.Delay(PollPause, time, cancellationToken).ConfigureAwait(false);
            try
            {
                status = await ReadAsync(cluster.GetErasureStatusAsync(cancellationToken)).ConfigureAwait(false);
            }
            catch (RaftKvException failure)
            {
                throw new IOException($"The erasure continues, but its progress is unknown; run raftkv erase --status. {failure.Message}", failure);
            }
        }
        return status;
    }

    private static async Task<JsonObject> ReadAsync(Task<string> json) => JsonNode.Parse(await json.ConfigureAwait(false))!.AsObject();
}
