using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Work;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv jobs</c>: lists and controls scheduled jobs.</summary>
internal static class JobCommands
{
    private static readonly string[] Columns = ["name", "status", "schedule", "replicas", "replica", "age", "lastRun", "nextRun", "error"];

    private static readonly JobOrQueueControlCommand[] ControlCommands =
    [
        new("pause", JobAndQueueAdminHandler.PauseJobOperation, "start no further runs"),
        new("resume", JobAndQueueAdminHandler.ResumeJobOperation, "end a pause"),
        new("run", JobAndQueueAdminHandler.RunJobOperation, "request an extra run, or retry a failing run now"),
        new("cancel", JobAndQueueAdminHandler.CancelJobOperation, "cancel the current run, which then starts again",
            "The run starts again, so its effects outside the store may be repeated."),
        new("skip", JobAndQueueAdminHandler.SkipJobOperation, "give up the current or failing run",
            "The run is never completed. Later runs are not affected."),
        new("remove", JobAndQueueAdminHandler.RemoveJobOperation, "delete the state of a job that no replica registers",
            "The job's progress is deleted. If it is registered again, it does not make up for missed runs."),
    ];

    public static Command Create(CommandOutputWriter output, Func<ClusterConnectionOptions> createOptions)
    {
        Command command = new("jobs", "list, pause, run and cancel scheduled jobs") { CreateListCommand(output, createOptions()) };
        foreach (JobOrQueueControlCommand controlCommand in ControlCommands)
            command.Add(controlCommand.Create(output, createOptions()));
        return command;
    }

    private static Command CreateListCommand(CommandOutputWriter output, ClusterConnectionOptions options) => options.AddOptionsAndAction(
        new Command("list", "show every job, with the replica and the age of its current run") { WorkPrefixOption.Create() },
        async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(JobAndQueueAdminHandler.JobStatusOperation) { WorkPrefix = WorkPrefixOption.ValueIn(parsed) };
            WorkResponse response = await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false);
            JobList list = response.Jobs!;
            JsonNode json = JsonSerializer.SerializeToNode(list, WorkJson.Default.JobList)!;
            WorkListWriter.Write(output, format, response, json, () => WriteJobs(output, list));
        });

    private static void WriteJobs(CommandOutputWriter output, JobList list)
    {
        if (list.Jobs.Count == 0)
            output.WriteEscapedLine("No job is registered.");
        else
            output.WriteTable([.. list.Jobs.Select(ToTableRow)], Columns);
        if (list.HasMore)
            output.WriteEscapedLine("More jobs are not listed.");
    }

    private static JsonObject ToTableRow(JobStatus job) => new()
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
        ["age"] = job.Run?.Age is { } age ? FindingFormatter.FormatDuration(age) : null,
        ["lastRun"] = $"{job.LastRun?.DueTime:u}",
        ["nextRun"] = $"{job.NextRun:u}",
        ["error"] = job.Problem ?? (job.Failures > 0 ? job.LastFailure?.Error : null),
    };
}
