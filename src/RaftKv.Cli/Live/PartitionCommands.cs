using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Hosting.Partitioning;
using RaftKv.Hosting.Work;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv partitions</c>: lists and controls partitions.</summary>
internal static class PartitionCommands
{
    private static readonly string[] SetColumns = ["name", "status", "count", "replicas", "unowned", "failing", "error"];
    private static readonly string[] OwnerColumns = ["replica", "status", "count", "owned", "partitions"];
    private static readonly string[] FailureColumns = ["partition", "replica", "failures", "error"];

    private static readonly JobOrQueueControlCommand[] ControlCommands =
    [
        new("pause", JobAndQueueAdminHandler.PausePartitionsOperation, "cancel the methods of all partitions, and start none"),
        new("resume", JobAndQueueAdminHandler.ResumePartitionsOperation, "end a pause"),
        new("restart", JobAndQueueAdminHandler.RestartPartitionOperation, "cancel one partition's method, which then starts again",
            "The method starts again from its last checkpoint, so its effects outside the store may be repeated."),
    ];

    public static Command Create(CommandOutputWriter output, Func<ClusterConnectionOptions> createOptions)
    {
        Command command = new("partitions", "list, pause and restart partitions")
        {
            CreateListCommand(output, createOptions()),
            CreateOwnersCommand(output, createOptions()),
        };
        foreach (JobOrQueueControlCommand controlCommand in ControlCommands)
            command.Add(controlCommand.Create(output, createOptions()));
        return command;
    }

    private static Command CreateListCommand(CommandOutputWriter output, ClusterConnectionOptions options) => options.AddOptionsAndAction(
        new Command("list", "show every set of partitions") { WorkPrefixOption.Create() },
        async (cluster, parsed, format, cancellationToken) =>
        {
            WorkResponse response = await ReadAsync(cluster, parsed, name: null, cancellationToken).ConfigureAwait(false);
            PartitionSetList list = response.Partitions!;
            JsonNode json = JsonSerializer.SerializeToNode(list, WorkJson.Default.PartitionSetList)!;
            WorkListWriter.Write(output, format, response, json, () => WriteSets(output, list));
        });

    private static void WriteSets(CommandOutputWriter output, PartitionSetList list)
    {
        if (list.Sets.Count == 0)
            output.WriteEscapedLine("No replica has partitions.");
        else
            output.WriteTable([.. list.Sets.Select(ToTableRow)], SetColumns);
        if (list.HasMore)
            output.WriteEscapedLine("More sets are not listed.");
    }

    private static Command CreateOwnersCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> nameArgument = new("name") { Description = "the name, as the command list shows it" };
        Command command = new("owners", "show each replica's partitions, and the failing ones") { nameArgument, WorkPrefixOption.Create() };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            WorkResponse response = await ReadAsync(cluster, parsed, parsed.GetValue(nameArgument), cancellationToken).ConfigureAwait(false);
            PartitionSetStatus set = response.Partitions!.Sets[0];
            JsonNode json = JsonSerializer.SerializeToNode(set, WorkJson.Default.PartitionSetStatus)!;
            WorkListWriter.Write(output, format, response, json, () => WriteOwners(output, set));
        });
    }

    private static void WriteOwners(CommandOutputWriter output, PartitionSetStatus set)
    {
        if (set.Replicas.Count == 0)
            output.WriteEscapedLine("No replica has these partitions.");
        else
            output.WriteTable([.. set.Replicas.Select(replica => ToTableRow(replica, set))], OwnerColumns);
        if (set.Failing == 0)
            return;
        output.WriteEscapedLine($"Failing partitions: {set.Failing}");
        output.WriteTable([.. set.Failures.Select(ToTableRow)], FailureColumns);
    }

    private static Task<WorkResponse> ReadAsync(IClusterAdmin cluster, ParseResult parsed, string? name, CancellationToken cancellationToken)
    {
        OperatorRequest request =
            new(JobAndQueueAdminHandler.PartitionStatusOperation) { Name = name, WorkPrefix = WorkPrefixOption.ValueIn(parsed) };
        return cluster.RunJobOrQueueOperationAsync(request, cancellationToken);
    }

    private static JsonObject ToTableRow(PartitionSetStatus set) => new()
    {
        ["name"] = set.Name,
        ["status"] = set.Status,
        ["count"] = set.Count,
        ["replicas"] = set.Replicas.Count,
        ["unowned"] = set.Unowned,
        ["failing"] = set.Failing,
        ["error"] = set.Failures is [var first, ..] ? first.Error : null,
    };

    private static JsonObject ToTableRow(PartitionOwnerStatus replica, PartitionSetStatus set) => new()
    {
        ["replica"] = replica.Replica,
        ["status"] = !replica.IsRegistered ? "leaving" : replica.Count == set.Count ? "active" : "standby",
        ["count"] = replica.Count,
        ["owned"] = replica.Owned,
        ["partitions"] = replica.Partitions,
    };

    private static JsonObject ToTableRow(FailingPartition failure) => new()
    {
        ["partition"] = failure.Index,
        ["replica"] = failure.Replica,
        ["failures"] = failure.Failures,
        ["error"] = failure.Error,
    };
}
