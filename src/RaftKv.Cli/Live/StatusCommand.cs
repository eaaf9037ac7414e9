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
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(0.25);

    public static Command Create(ToolOutput output, ClusterOptions options)
    {
        Option<bool> waits = new("--wait") { Description = "wait until all members are reachable, follow the same leader and have caught up" };
        Option<int?> voters = new("--voters") { Description = "like --wait, and also wait until the cluster has this many voters" };
        Option<int> seconds = new("--timeout") { Description = "the maximum time to wait, in seconds", DefaultValueFactory = _ => 60 };
        Command command = new("status", "show the status of a running cluster; fails if there is no leader") { waits, voters, seconds };
        return options.BindWithExitCode(command, async (cluster, parsed, format, cancellationToken) =>
        {
            (IReadOnlyList<MemberView> members, string? missing) = parsed.GetValue(waits) || parsed.GetValue(voters) is not null
                ? await WaitAsync(cluster, parsed.GetValue(voters), parsed.GetValue(seconds), output, cancellationToken).ConfigureAwait(false)
                : (await cluster.SurveyAsync(cancellationToken).ConfigureAwait(false), null);
            if (members.All(member => member.Failure is not null))
                throw MemberFailures.Reason(members.Select(member => member.Failure!));
            MemberView best = members.Where(member => member.Failure is null)
                .MaxBy(member => (member.Leader is not null, member.Term, member.Leads))!;
            Write(output, format, best, members);
            return missing is not null ? throw new IOException($"Timed out after {parsed.GetValue(seconds)} s: {missing}")
                : best.Leader is null ? 1 : 0;
        });
    }

    private static async Task<(IReadOnlyList<MemberView> Members, string? Missing)> WaitAsync(
        IOperatedCluster cluster, int? voters, int seconds, ToolOutput output, CancellationToken cancellationToken)
    {
        long since = TimeProvider.System.GetTimestamp();
        // Under load, the members never have the same revision at once. So fix a goal: the highest revision when all were first ready.
        long? goal = null;
        while (true)
        {
            IReadOnlyList<MemberView> members = await cluster.SurveyAsync(cancellationToken).ConfigureAwait(false);
            string? missing = Missing(members, voters);
            if (missing is null)
            {
                goal ??= members.Max(member => member.Revision);
                missing = members.FirstOrDefault(member => member.Revision < goal) is { } late ? $"{late.Address} lacks revision {goal}." : null;
            }
            if (missing is null || TimeProvider.System.GetElapsedTime(since).TotalSeconds >= seconds)
                return (members, missing);
            output.Waiting(missing);
            await Task.Delay(LookInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    // Describes the first unmet condition. Returns null if all are met.
    private static string? Missing(IReadOnlyList<MemberView> members, int? wanted)
    {
        if (members.FirstOrDefault(member => member.Failure is not null) is { } silent)
            return silent.Failure!.Message;
        if (members.FirstOrDefault(member => !member.IsReady || member.Info is null or { Kind: Node.MemberKind.Joining }) is { } late)
            return $"{late.Address} is not ready. {string.Join(' ', late.Errors)}".TrimEnd();
        if (members.FirstOrDefault(member => member.Leads) is not { } leader || members.Any(member => member.Leader != leader.Id))
            return "The members do not follow the same leader.";
        int voters = Voters(members);
        if (wanted is not null && voters != wanted)
            return $"{voters} members vote, not {wanted}.";
        return leader.FailuresTolerated < (voters - 1) / 2 ? leader.Activity ?? "The leader does not report all voters as healthy yet." : null;
    }

    private static void Write(ToolOutput output, string format, MemberView best, IReadOnlyList<MemberView> members)
    {
        int voters = Voters(members);
        int spare = members.Count(member => member is { Info.Votes: true, IsReady: true }) - (voters / 2) - 1;
        // Prefer the leader's figure, because the leader may reach members that this tool cannot.
        int? tolerated = best.Leader is null ? null : best.FailuresTolerated ?? Math.Max(0, spare);
        JsonObject[] rows = [.. members.OrderBy(member => member.Address, StringComparer.Ordinal).Select(member => Describe(member, format))];
        if (format == "json")
        {
            output.Write(format, new JsonObject
            {
                ["cluster"] = best.Cluster,
                ["leader"] = best.Leader,
                ["voters"] = voters,
                ["failuresTolerated"] = tolerated,
                ["activity"] = best.Activity,
                ["members"] = new JsonArray(rows),
            });
            return;
        }
        string state = tolerated is null ? "and no leader" : $"of which {tolerated} more may fail";
        output.WriteLine($"Cluster {best.Cluster} has {voters} {(voters == 1 ? "voter" : "voters")}, {state}. {best.Activity}".TrimEnd());
        output.Table(rows, Columns);
    }

    private static JsonObject Describe(MemberView member, string format)
    {
        bool isJson = format == "json";
        IReadOnlyList<string> errors = member.Failure is { } failure ? [failure.Message] : member.Errors;
        JsonObject row = new()
        {
            ["id"] = member.Id,
            ["name"] = member.Info?.ServerName,
            ["address"] = member.Address.Length > 0 ? member.Address : member.Info?.Address ?? "",
            ["kind"] = member.Info?.KindText,
            ["zone"] = member.Info?.Zone,
            ["role"] = member.Failure is null ? member.Role : "unreachable",
            ["ready"] = member.IsReady,
            ["lag"] = member.Lag,
            ["errors"] = isJson ? new JsonArray([.. errors.Select(error => JsonValue.Create(error))]) : string.Join(' ', errors),
        };
        if (member.Failure is null)
        {
            (row["term"], row["applied"], row["revision"]) = (member.Term, member.Applied, member.Revision);
            row[isJson ? "storeBytes" : "MiB"] = isJson ? member.StoreBytes : Math.Round(member.StoreBytes / Mebibyte, 1);
        }
        return row;
    }

    private static int Voters(IReadOnlyList<MemberView> members) => members.Count(member => member.Info is { Votes: true });
}
