using RaftKv.Coordination;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Partitioning;
using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Hosting.Work;

/// <summary>Finds stuck jobs, partitions and queues. All findings are warnings, because the store keeps serving and no work is lost.</summary>
internal static class StuckJobAndQueueDetector
{
    public static IEnumerable<Finding> GetFindings(JobList list) => list.Jobs
        .SelectMany(static job => FindProblems(job).Select(problem => ToFinding(CheckNames.Job, job.Name, problem)))
        .Concat(TruncationWarning(CheckNames.Job, list.HasMore, list.Jobs.Count));

    public static IEnumerable<Finding> GetFindings(QueueList list) => list.Queues
        .SelectMany(static queue => FindProblems(queue).Select(problem => ToFinding(CheckNames.Queue, queue.Name, problem)))
        .Concat(TruncationWarning(CheckNames.Queue, list.HasMore, list.Queues.Count));

    public static IEnumerable<Finding> GetFindings(PartitionSetList list) => list.Sets
        .SelectMany(static set => FindProblems(set).Select(problem => ToFinding(CheckNames.Partitions, set.Name, problem)))
        .Concat(TruncationWarning(CheckNames.Partitions, list.HasMore, list.Sets.Count));

    private static IEnumerable<(string Text, string NextStep)> FindProblems(PartitionSetStatus set)
    {
        if (set.IsPaused)
            yield return ("is paused.", "When it may run again, run `raftkv partitions resume NAME`.");
        if (set.HasDifferentCounts)
        {
            string counts = string.Join(" and ", set.Replicas.Select(static replica => replica.Count).Distinct());
            yield return ($"has replicas with the counts {counts}. Only those with {set.Count} run partitions.",
                "A rollout that changes the count ends this. Otherwise find the replicas with `raftkv partitions owners NAME`, and correct them.");
        }
        if (set.Failures is [var first, ..])
        {
            yield return ($"has {FormatCount(set.Failing, "failing partition")}. Last error of partition {first.Index}: {first.Error}",
                "Read the errors with `raftkv partitions owners NAME`, and fix the cause. The partitions are retried automatically.");
        }
    }

    private static IEnumerable<(string Text, string NextStep)> FindProblems(JobStatus job)
    {
        if (job.Problem is not null)
            yield return ($"cannot be read. {job.Problem}", "Follow the message. If no replica needs the job, run `raftkv jobs remove NAME`.");
        else if (job.Replicas == 0)
        {
            yield return ("is not registered by any running replica.",
                "Start a replica that has the job, without `SuspendBackgroundWork`. If the job is obsolete, run `raftkv jobs remove NAME`.");
        }
        else if (job is { IsHung: true, Run: { } run })
        {
            yield return ($"may be hung: it has been running for {FormatDuration(run.Age)} on {run.Replica}.",
                "Run `raftkv jobs cancel NAME` to start the run again. Set the job's `Timeout` to do that automatically.");
        }
        else if (job.IsPaused)
        {
            yield return ("is paused.", "When it may run again, run `raftkv jobs resume NAME`.");
        }
        else if (job.Failures > 0)
        {
            yield return ($"is failing: {FormatCount(job.Failures, "attempt")} failed. Last error: {job.LastFailure?.Error}",
                "Fix the cause. The run is retried automatically, or immediately with `raftkv jobs run NAME`. "
                + "To give the run up, use `raftkv jobs skip NAME`.");
        }
        else if (job is { IsOverdue: true, Run: not null })
        {
            yield return ($"is overdue: its run for {job.NextRun:u} waits for an earlier run.",
                "If that run is stuck, run `raftkv jobs cancel NAME`. Otherwise wait, and consider running the job less often.");
        }
        else if (job.IsOverdue)
        {
            yield return ($"is overdue: its run for {job.NextRun:u} is late.",
                "Check the clocks and the logs of the replicas that have the job. `raftkv jobs run NAME` requests a run now.");
        }
    }

    private static IEnumerable<(string Text, string NextStep)> FindProblems(QueueSummary queue)
    {
        if (queue.Hung > 0)
        {
            yield return ($"has {FormatCount(queue.Hung, "handler")} that may be hung.",
                "Find the items with `raftkv queues running NAME`, and restart each with `raftkv queues retry NAME ID`, "
                + "or all with `raftkv queues retry-running NAME`. Set the handler's `Timeout` to do that automatically.");
        }
        else if (queue is { IsStalled: true, Running: > 0 })
        {
            yield return ($"has {FormatCount(queue.Ready, "item")} waiting, but no attempt has started for minutes, "
                + $"while {FormatCount(queue.Running, "item is", "items are")} running.",
                "The handlers are slow or hung, or wait for a full store. Their health check gives the cause. "
                + "Restart hung handlers with `raftkv queues retry-running NAME`, and set their `Timeout`.");
        }
        else if (queue.IsStalled)
        {
            yield return ($"has {FormatCount(queue.Ready, "item")} waiting, which its consumers do not take.",
                "The consumers' health check or log gives the cause, such as a full store or items that they cannot read.");
        }
        if (queue.Failing > 0)
        {
            yield return ($"has {FormatCount(queue.Failing, "item that keeps", "items that keep")} failing.",
                "Read the reasons with `raftkv queues delayed NAME`, and fix the cause or delete the items. `AttemptsMax` limits the retries.");
        }
        if (queue.DeadLetters > 0)
        {
            yield return ($"has {FormatCount(queue.DeadLetters, "dead letter")}.",
                "Read the reasons with `raftkv queues dead NAME`, and fix the cause. Then run `raftkv queues requeue NAME`, or delete the items.");
        }
        if (queue.BlockedGroups.FirstOrDefault(static group => group.IsDeadLetter || group.Attempts >= QueueInspector.FailingItemAttemptThreshold)
            is { } blocked)
        {
            yield return ($"has {FormatCount(queue.BlockedGroupCount, "blocked group")}. "
                + $"The group '{blocked.Group}' waits for item {blocked.ItemId}.",
                "List the groups with `raftkv queues blocked NAME`. Fix the cause and retry each item, or delete it to let its group continue.");
        }
        if (queue is { IsPaused: true, Ready: > 0 })
        {
            yield return ($"is paused, with {FormatCount(queue.Ready, "item")} waiting.",
                "When its items may be handled again, run `raftkv queues resume NAME`.");
        }
        else if (queue.IsUnconsumed)
        {
            string ageText = queue.OldestSeconds is { } seconds ? $" The oldest has waited for {FormatDuration(TimeSpan.FromSeconds(seconds))}." : "";
            yield return ($"has {FormatCount(queue.Ready, "item")} waiting, and no consumer.{ageText}",
                "Start a replica that has a handler for the queue, without `SuspendBackgroundWork`. "
                + "If one is running, its health check gives the cause, such as missing permissions.");
        }
    }

    // Names and errors come from the store. A line break in them could imitate another finding, and operators paste the commands into a shell.
    private static Finding ToFinding(string checkName, string name, (string Text, string NextStep) problem)
    {
        bool isShellSafe = name is [not '-', ..] && name.All(static c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.' or '/' or ':');
        string nextStep = isShellSafe ? problem.NextStep.Replace("NAME", name, StringComparison.Ordinal) : problem.NextStep;
        return new Finding(checkName, IsCritical: false, [], $"The {NounOf(checkName)} '{name}' {problem.Text}".ReplaceLineEndings(" "), nextStep)
        {
            Subject = name,
        };
    }

    private static string NounOf(string checkName) => checkName == CheckNames.Partitions ? "partition set" : checkName;

    private static Finding[] TruncationWarning(string checkName, bool hasMore, int count) => hasMore
        ? [new(checkName, IsCritical: false, [], $"Only the first {FormatCount(count, NounOf(checkName))} were examined.",
            "Monitor the others with their health checks.")]
        : [];
}
