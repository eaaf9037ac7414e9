using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Live;

/// <summary>
/// <c>raftkv status</c>: shows the leader and each member's state. With <c>--wait</c>, it first waits until a member can be stopped safely.
/// </summary>
internal static class StatusCommand
{
    private const double Mebibyte = 1024 * 1024;

    private static readonly string[] Columns = ["address", "role", "revision", "lag", "term", "MiB", "id", "name", "zone", "errors"];
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.25);

    public static Command Create(ToolOutput output, ClusterConnectionOptions options)
    {
        Option<bool> waitOption = new("--wait") { Description = "wait until all members are reachable, follow the same leader and have caught up" };
        Option<int?> voters = new("--voters") { Description = "like --wait, and also wait until the cluster has this many voters" };
        Option<int> seconds = new("--timeout") { Description = "the maximum time to wait, in seconds", DefaultValueFactory = _ => 60 };
        Command command = new("status", "show the status of a running cluster; fails if there is no leader") { waitOption, voters, seconds };
        return options.BindWithExitCode(command, async (cluster, parsed, format, cancellationToken) =>
        {
            (IReadOnlyList<MemberStatusRow> members, string? unmetCondition) = parsed.GetValue(waitOption) || parsed.GetValue(voters) is not null
                ? await WaitAsync(cluster, parsed.GetValue(voters), parsed.GetValue(seconds), output, cancellationToken).ConfigureAwait(false)
                : (await cluster.GetStatusesAsync(cancellationToken).ConfigureAwait(false), null);
            if (members.All(member => member.Failure is not null))
                throw MemberErrorAggregator.Combine(members.Select(member => member.Failure!));
            MemberStatusRow reference = members.Where(member => member.Failure is null)
                .MaxBy(member => (member.Leader is not null, member.Term, member.IsLeader))!;
            Write(output, format, reference, members);
            return unmetCondition is not null ? throw new IOException($"Timed out after {parsed.GetValue(seconds)} s: {unmetCondition}")
                : reference.Leader is null ? 1 : 0;
        });
    }

    private static async Task<(IReadOnlyList<MemberStatusRow> Members, string? Missing)> WaitAsync(
        IClusterAdmin cluster, int? voters, int seconds, ToolOutput output, CancellationToken cancellationToken)
    {
        long startedAt = TimeProvider.System.GetTimestamp();
        // Under load, the members are never at the same revision. So wait for a fixed goal: the highest revision at the moment when all were first
        // ready.
        long? targetRevision = null;
        while (true)
        {
            IReadOnlyList<MemberStatusRow> members = await cluster.GetStatusesAsync(cancellationToken).ConfigureAwait(false);
            string? unmetCondition = FindUnmetCondition(members, voters);
            if (unmetCondition is null)
            {
                targetRevision ??= members.Max(member => member.Revision);
                unmetCondition = members.FirstOrDefault(member => member.Revision < targetRevision) is { } lagging
                    ? $"{lagging.Address} lacks revision {targetRevision}."
                    : null;
            }
            if (unmetCondition is null || TimeProvider.System.GetElapsedTime(startedAt).TotalSeconds >= seconds)
                return (members, unmetCondition);
            output.ShowWaiting(unmetCondition);
            await Task.Delay(PollInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    // Describes the first unmet condition. Returns null if all are met.
    private static string? FindUnmetCondition(IReadOnlyList<MemberStatusRow> members, int? expectedVoters)
    {
        if (members.FirstOrDefault(member => member.Failure is not null) is { } unreachable)
            return unreachable.Failure!.Message;
        if (members.FirstOrDefault(member => !member.IsReady || member.MembershipEntry is null or { Kind: Node.MemberKind.Joining }) is { } lagging)
            return $"{lagging.Address} is not ready. {string.Join(' ', lagging.Errors)}".TrimEnd();
        if (members.FirstOrDefault(member => member.IsLeader) is not { } leader || members.Any(member => member.Leader != leader.Id))
            return "The members do not follow the same leader.";
        int voters = CountVoters(members);
        if (expectedVoters is not null && voters != expectedVoters)
            return $"{voters} members vote, not {expectedVoters}.";
        return leader.FailuresTolerated < (voters - 1) / 2 ? leader.Activity ?? "The leader does not report all voters as healthy yet." : null;
    }

    private static void Write(ToolOutput output, string format, MemberStatusRow reference, IReadOnlyList<MemberStatusRow> members)
    {
        int voters = CountVoters(members);
        int spareVoters = members.Count(member => member is { MembershipEntry.Votes: true, IsReady: true }) - (voters / 2) - 1;
        // Prefer the leader's figure, because the leader may reach members that this tool cannot.
        int? tolerated = reference.Leader is null ? null : reference.FailuresTolerated ?? Math.Max(0, spareVoters);
        JsonObject[] rows = [.. members.OrderBy(member => member.Address, StringComparer.Ordinal).Select(member => Describe(member, format))];
        if (format == "json")
        {
            output.Write(format, new JsonObject
            {
                ["cluster"] = reference.Cluster,
                ["leader"] = reference.Leader,
                ["voters"] = voters,
                ["failuresTolerated"] = tolerated,
                ["activity"] = reference.Activity,
                ["members"] = new JsonArray(rows),
            });
            return;
        }
        string state = tolerated is null ? "and no leader" : $"of which {tolerated} more may fail";
        output.WriteLine(
            $"Cluster {reference.Cluster} has {voters} {(voters == 1 ? "voter" : "voters")}, {state}. {reference.Activity}".TrimEnd());
        output.WriteTable(rows, Columns);
    }

    private static JsonObject Describe(MemberStatusRow member, string format)
    {
        bool isJson = format == "json";
        IReadOnlyList<string> errors = member.Failure is { } failure ? [failure.Message] : member.Errors;
        JsonObject row = new()
        {
            ["id"] = member.Id,
            ["name"] = member.MembershipEntry?.ServerName,
            ["address"] = member.Address.Length > 0 ? member.Address : member.MembershipEntry?.Address ?? "",
            ["kind"] = member.MembershipEntry?.KindText,
            ["zone"] = member.MembershipEntry?.Zone,
            ["role"] = member.Failure is null ? member.Role : "unreachable",
            ["ready"] = member.IsReady,
            ["lag"] = member.Lag,
            ["errors"] = isJson ? new JsonArray([.. errors.Select(error => JsonValue.Create(error))]) : string.Join(' ', errors),
        };
        if (member.Failure is null)
        {
            (row["term"], row["applied"], row["revision"]) = (member.Term, member.AppliedIndex, member.Revision);
            row[isJson ? "storeBytes" : "MiB"] = isJson ? member.StoreBytes : Math.Round(member.StoreBytes / Mebibyte, 1);
        }
        return row;
    }

    private static int CountVoters(IReadOnlyList<MemberStatusRow> members) => members.Count(member => member.MembershipEntry is { Votes: true });
}
