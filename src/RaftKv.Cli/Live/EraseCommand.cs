using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv erase</c>: removes deleted and overwritten data from the files of all members.</summary>
internal static class EraseCommand
{
    private const string ConfirmationWarning =
        "All history will be lost, watches that are behind will fail, and files that members have set aside as damaged "
        + "will be deleted. Backups are not deleted.";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Option<bool> yesOption = CommandOutputWriter.CreateYesOption();
        Option<bool> statusOption = new("--status") { Description = "show the progress of the last erasure, and start none" };
        Option<TimeSpan> waitOption = new("--wait")
        {
            Description = "how long to wait for the members, which continue afterward: seconds, or a duration such as 5m",
            CustomParser = DurationOptionParser.Parse,
            DefaultValueFactory = static _ => Erasure.ErasureService.DefaultTimeout,
        };
        Option<bool> forceOption = new("--force") { Description = "do not wait for the backups; unsaved revisions can then never be restored" };
        Option<string> dismissOption = new("--dismiss")
        {
            Description = "confirm that the files of members that have left are destroyed, and start no erasure: IDs with commas, or all",
        };
        Command command = new("erase", "remove deleted and overwritten data from the files of all members")
        {
            yesOption,
            statusOption,
            waitOption,
            forceOption,
            dismissOption,
        };
        return options.AddOptionsAndExitCodeAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            TimeSpan waitTime = parsed.GetValue(waitOption) is { Ticks: >= 0 } value
                ? value
                : throw new IOException("--wait takes 0 or more seconds.");
            JsonObject status = await ((parsed.GetValue(statusOption), parsed.GetValue(forceOption), parsed.GetValue(dismissOption)) switch
            {
                (true, false, null) => ParseStatusAsync(cluster.GetErasureStatusAsync(cancellationToken)),
                (false, false, { } idListOrAll) => DismissFormerMembersAsync(
                    output, cluster, parsed.GetValue(yesOption), idListOrAll, cancellationToken),
                (false, var isForced, null) =>
                    EraseAsync(output, cluster, parsed.GetValue(yesOption), isForced, waitTime, cancellationToken),
                _ => throw new IOException("Give only one of --status, --force and --dismiss."),
            }).ConfigureAwait(false);
            output.WriteJsonOrLines(format, status, (string)status[ErasureStatusJsonWriter.SummaryPropertyName]!);
            return (bool)status[ErasureStatusJsonWriter.CompletePropertyName]! ? 0 : 1;
        });
    }

    private static async Task<JsonObject> EraseAsync(
        CommandOutputWriter output, IClusterAdmin cluster, bool confirmed, bool isForced, TimeSpan timeout, CancellationToken cancellationToken)
    {
        output.RequireConfirmation(
            confirmed, isForced ? $"{ConfirmationWarning} Revisions that are not backed up yet can never be restored." : ConfirmationWarning);
        JsonObject status = await ParseStatusAsync(cluster.StartErasureAsync(isForced, cancellationToken)).ConfigureAwait(false);
        TimeProvider time = TimeProvider.System;
        for (long startedAt = time.GetTimestamp(); (bool)status[ErasureStatusJsonWriter.RunningPropertyName]!
            && time.GetElapsedTime(startedAt) < timeout;)
        {
            output.ShowWaitReason((string?)status[ErasureStatusJsonWriter.PendingPropertyName] ?? "the members are erasing their files");
            await Task.Delay(PollInterval, time, cancellationToken).ConfigureAwait(false);
            try
            {
                status = await ParseStatusAsync(cluster.GetErasureStatusAsync(cancellationToken)).ConfigureAwait(false);
            }
            catch (RaftKvException failure)
            {
                throw new IOException($"The erasure continues, but its progress is unknown; run raftkv erase --status. {failure.Message}", failure);
            }
        }
        return status;
    }

    private static async Task<JsonObject> DismissFormerMembersAsync(
        CommandOutputWriter output, IClusterAdmin cluster, bool confirmed, string idListOrAll, CancellationToken cancellationToken)
    {
        JsonObject status = await ParseStatusAsync(cluster.GetErasureStatusAsync(cancellationToken)).ConfigureAwait(false);
        string[] formerMemberIds =
            [.. status[ErasureStatusJsonWriter.FormerMembersPropertyName]?.AsArray().Select(static member => (string)member!["id"]!) ?? []];
        string[] chosenIds = idListOrAll == "all" ? formerMemberIds : idListOrAll.Split(',', StringSplitOptions.TrimEntries);
        if (chosenIds.Except(formerMemberIds).FirstOrDefault() is { } unknownId)
            throw new IOException(
                $"'{unknownId}' is not the ID of a member that has left. Run raftkv erase --status to list the members that have left.");
        if (chosenIds.Length == 0)
            return status;
        output.RequireConfirmation(
            confirmed, $"Erasures will count as complete without these members, so destroy their files first: {string.Join(", ", chosenIds)}.");
        long[] ids = Array.ConvertAll(chosenIds, static id => long.Parse(id, CultureInfo.InvariantCulture));
        return await ParseStatusAsync(cluster.DismissFormerMembersAsync(ids, cancellationToken)).ConfigureAwait(false);
    }

    private static async Task<JsonObject> ParseStatusAsync(Task<string> jsonTask) => JsonNode.Parse(await jsonTask.ConfigureAwait(false))!.AsObject();
}
