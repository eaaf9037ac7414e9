using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Work;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv jobs</c>: lists and controls scheduled jobs.</summary>
internal static class JobCommands
{
    private static readonly string[] Columns = ["name", "status", "schedule", "replicas", "replica", "age", "lastRun", "nextRun", "error"];

    private static readonly WorkCommand[] Changes =
    [
        new("pause", WorkOperations.JobPause, "start no further runs"),
        new("resume", WorkOperations.JobResume, "end a pause"),
        new("run", WorkOperations.JobRun, "request an extra run, or retry a failing run now"),
        new("cancel", WorkOperations.JobCancel, "cancel the current run, which then starts again",
            "The run starts again, so its effects outside the store may be repeated."),
        new("remove", WorkOperations.JobRemove, "delete the state of a job that no replica registers",
            "The job's progress is deleted. If it is registered again, it does not make up for missed runs."),
    ];

    public static Command Create(ToolOutput output, Func<ClusterOptions> options)
    {
        Command command = new("jobs", "list, pause, run and cancel scheduled jobs") { List(output, options()) };
        foreach (WorkCommand change in Changes)
            command.Add(change.Create(output, options()));
        return command;
    }

    private static Command List(ToolOutput output, ClusterOptions options) => options.Bind(
        new Command("list", "show every job, with the replica and the age of its current run"),
        async (cluster, _, format, cancellationToken) =>
        {
            JobList list = (await cluster.OperateWorkAsync(new(WorkOperations.JobStatus), cancellationToken).ConfigureAwait(false)).Jobs!;
            if (format == "json" || list.Jobs.Count == 0)
            {
                output.Report(format, JsonSerializer.SerializeToNode(list, WorkJson.Default.JobList)!.AsObject(), "No job is registered.");
                return;
            }
            output.Table([.. list.Jobs.Select(Describe)], Columns);
            if (list.HasMore)
                output.WriteLine("More jobs are not listed.");
        });

    private static JsonObject Describe(JobStatus job) => new()
    {
        ["name"] = job.Name,
        ["status"] = job switch
        {
            { Problem: not null } => "unreadable",
            { Replicas: 0 } => "unregistered",
            { IsHung: true } => "hung",
            { IsPaused: true } => "paused",
            { Failures: > 0 } => "failing",
            { IsOverdue: true } => "overdue",
            _ => job.Run is null ? "waiting" : "running",
        },
        ["schedule"] = job.Schedule,
        ["replicas"] = job.Replicas,
        ["replica"] = job.Run?.Replica,
        ["age"] = job.Run?.Age is { } age ? FindingText.Duration(age) : null,
        ["lastRun"] = $"{job.LastRun?.DueTime:u}",
        ["nextRun"] = $"{job.NextRun:u}",
        ["error"] = job.Problem ?? (job.Failures > 0 ? job.LastFailure?.Error : null),
    };
}
