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
    private const string UnreachableRole = "unreachable";

    private static readonly string[] Columns = ["address", "role", "revision", "lag", "term", "MiB", "id", "name", "zone", "errors"];
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.25);

    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Option<(bool IsSet, TimeSpan? Timeout)> waitOption = new("--wait")
        {
            Description = "wait until all members are reachable, follow the same leader and have caught up; a duration replaces --timeout",
            HelpName = "duration",
            Arity = ArgumentArity.ZeroOrOne,
            CustomParser = static result => result.Tokens.Count == 0 ? (true, null)
                : bool.TryParse(result.Tokens[0].Value, out bool isSet) ? (isSet, null)
                : (true, DurationOptionParser.Parse(result)),
        };
        Option<int?> votersOption = new("--voters") { Description = "like --wait, and also wait until the cluster has this many voters" };
        Option<TimeSpan> timeoutOption = new("--timeout")
        {
            Description = "the maximum time to wait: seconds, or a duration such as 5m",
            CustomParser = DurationOptionParser.Parse,
            DefaultValueFactory = static _ => TimeSpan.FromMinutes(1),
        };
        Command command = new("status", "show the status of a running cluster; fails if there is no leader")
        {
            waitOption,
            votersOption,
            timeoutOption,
        };
        return options.AddOptionsAndExitCodeAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            TimeSpan timeout = parsed.GetValue(waitOption).Timeout ?? parsed.GetValue(timeoutOption);
            (IReadOnlyList<MemberStatusRow> members, string? unmetCondition) = parsed.GetValue(waitOption).IsSet
                || parsed.GetValue(votersOption) is not null
                ? await WaitUntilClusterReadyAsync(
                    cluster, parsed.GetValue(votersOption), timeout, output, cancellationToken).ConfigureAwait(false)
                : (await cluster.GetStatusesAsync(cancellationToken).ConfigureAwait(false), null);
            if (members.All(member => member.QueryFailure is not null))
                throw MemberErrorAggregator.Combine(members.Select(member => member.QueryFailure!));
            MemberStatusRow mostAuthoritativeMember = members.Where(member => member.QueryFailure is null)
                .MaxBy(member => (member.LeaderId is not null, member.Term, member.IsLeader))!;
            PrintStatus(output, format, mostAuthoritativeMember, members);
            return unmetCondition is not null ? throw new IOException($"Timed out after {timeout.TotalSeconds} s: {unmetCondition}")
                : mostAuthoritativeMember.LeaderId is null ? 1 : 0;
        });
    }

    private static async Task<(IReadOnlyList<MemberStatusRow> Members, string? Missing)> WaitUntilClusterReadyAsync(
        IClusterAdmin cluster, int? expectedVoters, TimeSpan timeout, CommandOutputWriter output, CancellationToken cancellationToken)
    {
        long startedAt = TimeProvider.System.GetTimestamp();
        // Under load, the members are never at the same revision. So wait for a fixed goal: the highest revision at the moment when all were first
        // ready.
        long? targetRevision = null;
        while (true)
        {
            IReadOnlyList<MemberStatusRow> members = await cluster.GetStatusesAsync(cancellationToken).ConfigureAwait(false);
            string? unmetCondition = FindUnmetReadyCondition(members, expectedVoters);
            if (unmetCondition is null)
            {
                targetRevision ??= members.Max(member => member.Revision);
                unmetCondition = members.FirstOrDefault(member => member.Revision < targetRevision) is { } laggingMember
                    ? $"{laggingMember.Address} lacks revision {targetRevision}."
                    : null;
            }
            if (unmetCondition is null || TimeProvider.System.GetElapsedTime(startedAt) >= timeout)
                return (members, unmetCondition);
            output.ShowWaitReason(unmetCondition);
            await Task.Delay(PollInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    // Describes the first unmet condition. Returns null if all are met.
    private static string? FindUnmetReadyCondition(IReadOnlyList<MemberStatusRow> members, int? expectedVoters)
    {
        if (members.FirstOrDefault(member => member.QueryFailure is not null) is { } unreachableMember)
            return unreachableMember.QueryFailure!.Message;
        if (members.FirstOrDefault(
            member => !member.IsReady || member.MembershipEntry is null or { Kind: Node.MemberKind.Joining }) is { } unreadyMember)
            return $"{unreadyMember.Address} is not ready. {string.Join(' ', unreadyMember.Errors)}".TrimEnd();
        if (members.FirstOrDefault(member => member.IsLeader) is not { } leader || members.Any(member => member.LeaderId != leader.Id))
            return "The members do not follow the same leader.";
        int voterCount = CountVoters(members);
        if (expectedVoters is not null && voterCount != expectedVoters)
            return $"{voterCount} members vote, not {expectedVoters}.";
        return leader.FailuresTolerated < (voterCount - 1) / 2
            ? leader.ClusterProblemSummary ?? "The leader does not report all voters as healthy yet."
            : null;
    }

    private static void PrintStatus(
        CommandOutputWriter output, string format, MemberStatusRow mostAuthoritativeMember, IReadOnlyList<MemberStatusRow> members)
    {
        int voterCount = CountVoters(members);
        int readyVotersAboveQuorum = members.Count(member => member is { MembershipEntry.Votes: true, IsReady: true }) - (voterCount / 2) - 1;
        // Prefer the leader's figure, because the leader may reach members that this tool cannot.
        int? failuresTolerated = mostAuthoritativeMember.LeaderId is null
            ? null
            : mostAuthoritativeMember.FailuresTolerated ?? Math.Max(0, readyVotersAboveQuorum);
        JsonObject[] rows = [.. members.OrderBy(member => member.Address, StringComparer.Ordinal).Select(member => ToOutputRow(member, format))];
        if (format == "json")
        {
            output.Write(format, new JsonObject
            {
                ["cluster"] = mostAuthoritativeMember.ClusterId,
                ["leader"] = mostAuthoritativeMember.LeaderId,
                ["voters"] = voterCount,
                ["failuresTolerated"] = failuresTolerated,
                ["activity"] = mostAuthoritativeMember.ClusterProblemSummary,
                ["members"] = new JsonArray(rows),
            });
            return;
        }
        string faultToleranceText = failuresTolerated is null ? "and no leader" : $"of which {failuresTolerated} more may fail";
        string summary =
            $"Cluster {mostAuthoritativeMember.ClusterId} has {voterCount} {(voterCount == 1 ? "voter" : "voters")}, {faultToleranceText}.";
        if (rows.Where(static row => (string?)row["role"] == UnreachableRole).Select(static row => (string?)row["address"]).ToArray()
            is [_, ..] addresses)
        {
            // The leader notices a frozen member only after a timeout.
            bool isLeadersFigure = mostAuthoritativeMember is { LeaderId: not null, FailuresTolerated: not null };
            summary += $"{(isLeadersFigure ? " That figure is the leader's." : "")} This tool could not reach {string.Join(", ", addresses)}.";
        }
        output.WriteEscapedLine($"{summary} {mostAuthoritativeMember.ClusterProblemSummary}".TrimEnd());
        output.WriteTable(rows, Columns);
    }

    private static JsonObject ToOutputRow(MemberStatusRow member, string format)
    {
        bool isJson = format == "json";
        IReadOnlyList<string> errors = member.QueryFailure is { } failure ? [failure.Message] : member.Errors;
        JsonObject row = new()
        {
            ["id"] = member.Id,
            ["name"] = member.MembershipEntry?.ServerName,
            ["address"] = member.Address.Length > 0 ? member.Address : member.MembershipEntry?.Address ?? "",
            ["kind"] = member.MembershipEntry?.KindText,
            ["zone"] = member.MembershipEntry?.Zone,
            ["role"] = member.QueryFailure is null ? member.Role : UnreachableRole,
            ["ready"] = member.IsReady,
            ["lag"] = member.EntriesBehindLeader,
            ["errors"] = isJson ? new JsonArray([.. errors.Select(error => JsonValue.Create(error))]) : string.Join(' ', errors),
        };
        if (member.QueryFailure is null)
        {
            (row["term"], row["applied"], row["revision"]) = (member.Term, member.AppliedIndex, member.Revision);
            row[isJson ? "storeBytes" : "MiB"] = isJson ? member.StoreBytes : Math.Round(member.StoreBytes / Mebibyte, 1);
        }
        return row;
    }

    private static int CountVoters(IReadOnlyList<MemberStatusRow> members) => members.Count(member => member.MembershipEntry is { Votes: true });
}
