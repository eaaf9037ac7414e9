using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv top</c>: shows the members' activity, refreshed every second.</summary>
internal static class TopCommand
{
    private const string ClearScreenSequence = "\u001b[H\u001b[J";
    private const double Mebibyte = 1024 * 1024;

    private static readonly string[] Columns = ["endpoint", "id", "role", "term", "applied", "revision", "writes/s", "MiB", "errors"];

    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Option<bool> onceOption = new("--once") { Description = "print once and exit" };
        Command command = new("top", "monitor the members of a running cluster") { onceOption };
        return options.AddOptionsAndAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            using PeriodicTimer timer = new(TimeSpan.FromSeconds(1), TimeProvider.System);
            (IReadOnlyList<MemberStatusRow> previousRows, long previousPollAt) = ([], 0);
            bool runsOnce = parsed.GetValue(onceOption);
            do
            {
                long polledAt = TimeProvider.System.GetTimestamp();
                IReadOnlyList<MemberStatusRow> members = await cluster.PollStatusesAsync(cancellationToken).ConfigureAwait(false);
                // Measure the interval, because an unreachable member makes a round take longer than a second.
                double secondsSinceLastPoll = TimeProvider.System.GetElapsedTime(previousPollAt, polledAt).TotalSeconds;
                JsonObject[] rows = [.. members.Select(member => ToTableRow(member, previousRows, secondsSinceLastPoll))];
                (previousRows, previousPollAt) = (members, polledAt);
                if (format == "json")
                {
                    output.Write(format, new JsonObject { ["members"] = new JsonArray(rows) });
                    continue;
                }
                output.Write(!runsOnce && output.IsTerminal ? ClearScreenSequence : "");
                output.WriteTable(rows, Columns, showsEmptyColumns: true);
            }
            while (!runsOnce && await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false));
        });
    }

    private static JsonObject ToTableRow(MemberStatusRow member, IReadOnlyList<MemberStatusRow> previousRows, double secondsSinceLastPoll)
    {
        if (member.QueryFailure is { } failure)
            return new JsonObject { ["endpoint"] = member.Address, ["errors"] = failure.Message };
        MemberStatusRow? previousRow = previousRows.FirstOrDefault(other => other.QueryFailure is null && other.Id == member.Id);
        return new JsonObject
        {
            ["endpoint"] = member.Address,
            ["id"] = member.Id,
            ["role"] = member.Role,
            ["term"] = member.Term,
            ["applied"] = member.AppliedIndex,
            ["revision"] = member.Revision,
            ["writes/s"] = previousRow is null ? 0 : (long)Math.Round((member.Revision - previousRow.Revision) / secondsSinceLastPoll),
            ["MiB"] = Math.Round(member.StoreBytes / Mebibyte, 1),
            ["errors"] = string.Join(' ', member.Errors),
        };
    }
}
