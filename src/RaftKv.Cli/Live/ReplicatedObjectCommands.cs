using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;
using RaftKv.Operations;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv objects</c>: the replicated objects of an application.</summary>
internal static class ReplicatedObjectCommands
{
    private static readonly string[] Columns =
        ["name", "member", "version", "latestVersion", "snapshotBytes", "snapshotRevision", "snapshotAgeSeconds", "entries", "applying"];

    public static Command Create(CommandOutputWriter output, Func<ClusterConnectionOptions> createOptions) => new(
        "objects", "applications: inspect replicated objects")
    {
        CreateListCommand(output, createOptions()),
        CreateShowCommand(output, createOptions()),
        CreateLogCommand(output, createOptions()),
        CreateSkipCommand(output, createOptions()),
    };

    /// <summary>One row for each replica.</summary>
    public static IEnumerable<JsonObject> ReplicaRows(ClusterFacts facts) => ReplicatedObjectChecks.ListObjectReplicas(facts).Select(
        static replica => new JsonObject
    {
        ["name"] = replica.Facts.Name,
        ["member"] = replica.Member,
        ["version"] = replica.Facts.Version,
        ["latestVersion"] = replica.Facts.LatestVersion,
        ["snapshotBytes"] = replica.Facts.SnapshotBytes,
        ["snapshotRevision"] = replica.Facts.SnapshotRevision,
        ["snapshotAgeSeconds"] = replica.Facts.SnapshotAgeSeconds,
        ["entries"] = replica.Facts.Entries,
        ["applying"] = replica.Facts.Applying,
        ["warning"] = replica.Facts.Warning,
        ["fault"] = replica.Facts.Fault,
    });

    private static Command CreateListCommand(CommandOutputWriter output, ClusterConnectionOptions options) => options.AddOptionsAndAction(
        new Command("list", "show every replica with its version, its last snapshot and its warning or fault"),
        async (cluster, _, format, cancellationToken) =>
        {
            ClusterFacts facts = (await CollectFactsAsync(cluster, cancellationToken).ConfigureAwait(false)).Facts;
            (JsonObject[] rows, int unlistedCount) = ([.. ReplicaRows(facts)], ReplicatedObjectChecks.CountUnlistedReplicas(facts));
            string[] unreachableNames = [.. facts.Members.Where(member => facts.FactsOf(member.Id) is null).Select(static member => member.Name)];
            if (format == "json")
            {
                JsonArray unreachableJson = new([.. unreachableNames.Select(static name => JsonValue.Create(name))]);
                output.WriteJsonOrLines(
                    format, new JsonObject { ["objects"] = new JsonArray(rows), ["unlisted"] = unlistedCount, ["notExamined"] = unreachableJson });
                return;
            }
            if (rows.Length == 0)
                output.WriteEscapedLine("No member has an object open.");
            else
                output.WriteTable(rows, Columns);
            if (unlistedCount > 0)
                output.WriteEscapedLine($"Not listed: {FindingFormatter.FormatCount(unlistedCount, "more replica")}.");
            if (unreachableNames.Length > 0)
                output.WriteEscapedLine($"No response from {FindingFormatter.FormatMembers(unreachableNames)}.");
            foreach (Finding finding in ReplicatedObjectChecks.Run(facts))
                output.WriteEscapedLine(finding.Text);
        });

    private static Command CreateShowCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> nameArgument = NameArgument();
        return options.AddOptionsAndAction(
            new Command("show", "print the current state as JSON") { nameArgument }, async (cluster, parsed, _, cancellationToken) =>
        {
            OperatorRequest request = new(OperatorRequest.ObjectState) { Object = parsed.GetValue(nameArgument) };
            foreach (string line in (await RunOnMemberWithObjectAsync(cluster, request, cancellationToken).ConfigureAwait(false)).Split('\n'))
                output.WriteEscapedLine(line.TrimEnd('\r'));
        });
    }

    private static Command CreateLogCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Argument<string> nameArgument = NameArgument();
        Command command = new("log", "list the commands after the last snapshot") { nameArgument };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(OperatorRequest.ObjectLog) { Object = parsed.GetValue(nameArgument) };
            JsonArray commands = JsonNode.Parse(
                await RunOnMemberWithObjectAsync(cluster, request, cancellationToken).ConfigureAwait(false))!.AsArray();
            if (format == "json")
                output.WriteJsonOrLines(format, new JsonObject { ["commands"] = commands });
            else
                output.WriteTable([.. commands.Select(static row => row!.AsObject())], ["position", "name", "failed"], showsEmptyColumns: true);
        });
    }

    private static Command CreateSkipCommand(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        (Argument<string> nameArgument, Option<bool> yesOption) = (NameArgument(), CommandOutputWriter.CreateYesOption());
        Argument<string> positionArgument = new("position") { Description = "the command's position from the fault or the log, such as 1042.0" };
        Command command = new("skip", "discard a command that stops the object") { nameArgument, positionArgument, yesOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest request = new(OperatorRequest.SkipObjectCommand)
            {
                Object = parsed.GetValue(nameArgument),
                Position = parsed.GetValue(positionArgument),
            };
            output.RequireConfirmation(
                parsed.GetValue(yesOption), $"The command at {request.Position} is discarded, even if its caller saw it succeed.");
            await RunOnMemberWithObjectAsync(cluster, request, cancellationToken).ConfigureAwait(false);
            output.WriteJsonOrLines(format, new JsonObject { ["skipped"] = request.Position }, $"The command at {request.Position} is skipped.");
        });
    }

    private static Argument<string> NameArgument() => new("name") { Description = "the object's name" };

    private static async Task<(MemberStatusRow[] Reached, ClusterFacts Facts)> CollectFactsAsync(
        IClusterAdmin cluster, CancellationToken cancellationToken)
    {
        IReadOnlyList<MemberStatusRow> members = await cluster.GetStatusesAsync(cancellationToken).ConfigureAwait(false);
        MemberStatusRow[] reachableMembers =
            [.. members.Where(static member => member.QueryFailure is null).OrderByDescending(static member => member.IsLeader)];
        if (reachableMembers.Length == 0)
            throw MemberErrorAggregator.Combine(members.Select(static member => member.QueryFailure!));
        return (
            reachableMembers,
            ClusterFacts.Parse(
                await cluster.GetDiagnosticsJsonAsync(reachableMembers[0], withHashes: false, cancellationToken).ConfigureAwait(false)));
    }

    // Prefers a member whose replica is running, and then any member that has the object open.
    private static async Task<string> RunOnMemberWithObjectAsync(IClusterAdmin cluster, OperatorRequest request, CancellationToken cancellationToken)
    {
        if (cluster is not EmbeddedClusterAdmin embeddedCluster)
            throw new IOException("Replicated objects run in an application, not in a server. Name the application's members with --peers.");
        (MemberStatusRow[] reachableMembers, ClusterFacts facts) = await CollectFactsAsync(cluster, cancellationToken).ConfigureAwait(false);
        MemberStatusRow chosenMember = reachableMembers.MaxBy(member => ReplicatedObjectChecks.ListObjectReplicas(facts)
            .Where(replica => replica.Member == member.Id && replica.Facts.Name == request.Object)
            .Select(static replica => replica.Facts.Fault is null ? 2 : 1).DefaultIfEmpty().Max())!;
        using MemoryStream responseBuffer = new();
        await embeddedCluster.RunObjectOperationAsync(chosenMember, request, responseBuffer, cancellationToken).ConfigureAwait(false);
        return Encoding.UTF8.GetString(responseBuffer.GetBuffer(), 0, (int)responseBuffer.Length);
    }
}
