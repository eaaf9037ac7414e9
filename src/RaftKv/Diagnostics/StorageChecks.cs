using static RaftKv.Diagnostics.FindingText;

namespace RaftKv.Diagnostics;

/// <summary>Checks disk latency, free space, alarms, the store's size, and that the members' stores are identical.</summary>
internal static class StorageChecks
{
    // The default heartbeat interval. Every write waits for a flush, and at ten times this latency a leader hands over to a faster member.
    private const double FlushMillisecondsMax = 100;
    private const int FlushesMin = 5;

    // Room for new log segments. The check adds the store's size, because a state transfer or a backup needs that much again.
    private const long FreeBytesMin = 256L * 1024 * 1024;

    private const string MakeSpace = "delete keys, then remove their history with `raftkv compact`";
    private const string RaiseQuota = "raise `StoreBytesMax` (server: `--quota-backend-bytes`) and restart the members one by one";

    public static IEnumerable<Finding> Run(ClusterFacts facts) =>
        facts.Answers.SelectMany(answer => Disk(answer, facts.NameOf(answer.Id)))
            .Concat(Alarms(facts)).Concat(Growth(facts)).Concat(Hashes(facts));

    private static IEnumerable<Finding> Disk(MemberFacts answer, string name)
    {
        if (answer is { Flushes: >= FlushesMin, FlushMilliseconds: >= FlushMillisecondsMax })
        {
            string lead = answer.Leader == answer.Id ? " Meanwhile, transfer leadership with `raftkv move-leader`." : "";
            yield return new Finding(
                Checks.Flush, IsCritical: false, [name],
                $"The disk of member {name} is slow: half of its last {answer.Flushes} flushes took {Number(answer.FlushMilliseconds)} ms or more.",
                $"Move the log to a separate, fast disk with `LogDirectory` (server: `--wal-dir`).{lead}");
        }
        if (answer.IsShortOfSpace || answer.FreeBytes < FreeBytesMin + answer.StoreBytesUsed)
        {
            yield return new Finding(
                Checks.Space, answer.IsShortOfSpace, [name],
                answer.IsShortOfSpace
                    ? $"The disk of member {name} is full, so the member rejects puts."
                    : $"The disk of member {name} has only {Size(answer.FreeBytes!.Value)} free.",
                $"Free space on the disk or enlarge it; or {MakeSpace}.");
        }
    }

    // All members have the same alarms, unless one is behind.
    private static IEnumerable<Finding> Alarms(ClusterFacts facts)
    {
        foreach (IGrouping<string, AlarmFacts> alarms in Newest(facts)?.Alarms.GroupBy(static alarm => alarm.Kind) ?? [])
        {
            string end = alarms.All(static alarm => alarm.EndsByItself) ? "The alarm then clears automatically." : "Then run `raftkv disarm`.";
            (string why, string step) = alarms.Key switch
            {
                "NoSpace" => ("the store has reached its quota", $"To free space, {MakeSpace}; or {RaiseQuota}."),
                "Corrupt" => ("the members hold different states, and no majority agrees", "Use the leader's log to decide which state is "
                    + "correct, and restart the other members with empty directories."),
                _ => ("a newer release has raised it", "Read the leader's log."),
            };
            yield return new Finding(
                Checks.Alarm, IsCritical: true, [], $"The alarm {alarms.Key} is active, so puts are rejected: {why}.", $"{step} {end}");
        }
    }

    private static IEnumerable<Finding> Growth(ClusterFacts facts)
    {
        MemberFacts? fullest = facts.Answers.Where(static answer => answer.QuotaBytes > 0 && answer.StoreBytesUsed >= answer.QuotaBytes / 5 * 4)
            .MaxBy(static answer => (double)answer.StoreBytesUsed / answer.QuotaBytes);
        if (fullest is not null && Newest(facts)!.Alarms.All(static alarm => alarm.Kind != "NoSpace"))
        {
            yield return new Finding(
                Checks.Space, IsCritical: false, [],
                $"The store uses {Size(fullest.StoreBytesUsed)}. Puts are rejected when it reaches {Size(fullest.QuotaBytes)}.",
                $"To free space, {MakeSpace}; or {RaiseQuota}.");
        }
        if (facts.Answers.FirstOrDefault(static answer => answer.HistoryWarning is not null) is { } bloated)
        {
            yield return new Finding(
                Checks.History, IsCritical: false, [],
                $"Most of the store's {Size(bloated.StoreBytesUsed)} are old revisions, and no retention is configured.",
                "Set `HistoryBytesMax` (server: `--auto-compaction-retention`). `raftkv compact` removes them once.");
        }
    }

    private static IEnumerable<Finding> Hashes(ClusterFacts facts)
    {
        foreach (MemberFacts answer in facts.Answers.Where(static answer => answer.IsRebuilding || answer.Damage is not null))
        {
            string name = facts.NameOf(answer.Id);
            yield return answer.Damage is { } damage
                ? new Finding(
                    Checks.Hash, IsCritical: true, [name], $"The store of member {name} cannot be read: {damage}",
                    "Check its disk. If there is another voter, the member rebuilds damaged data automatically. If reads keep failing, restart it "
                    + "with an empty directory on another disk, or restore a backup if it is the only member.")
                : new Finding(
                    Checks.Hash, IsCritical: false, [name], $"The state of member {name} was damaged or had diverged, and is being rebuilt.",
                    "Wait for the rebuild. If it happens again, check the memory and the disk of its machine.");
        }
        // Compare only hashes over the same revisions. A compaction legitimately changes the hash.
        foreach (IGrouping<(long, long Revision), MemberFacts> comparable in facts.Answers.Where(static answer => answer.Hash is not null)
            .GroupBy(static answer => (answer.Hash!.CompactedRevision, answer.Hash.Revision)))
        {
            string[][] camps =
            [
                .. comparable.GroupBy(static answer => answer.Hash!.Value, answer => facts.NameOf(answer.Id))
                    .Select(static camp => camp.ToArray()).OrderByDescending(static camp => camp.Length),
            ];
            if (camps.Length > 1)
                yield return Difference(camps, comparable.Key.Revision);
        }
    }

    private static Finding Difference(string[][] camps, long revision)
    {
        string[] others = [.. camps.Skip(1).SelectMany(static camp => camp)];
        return camps[0].Length > others.Length
            ? new Finding(
                Checks.Hash, IsCritical: true, others,
                $"Up to revision {Number(revision)} the history of {Members(others)} differs from that of {Members(camps[0])}.",
                $"Members repair this automatically unless `AttestationInterval` is zero. If it persists, stop {Members(others)}, check memory and "
                + "disk, and restart with an empty directory.")
            : new Finding(
                Checks.Hash, IsCritical: true, [.. camps[0], .. others],
                $"Up to revision {Number(revision)} {Members([.. camps[0], .. others])} hold different histories, and no majority agrees.",
                "Back up each with `raftkv snapshot save`, decide which is correct, and restart the others with empty directories.");
    }

    private static MemberFacts? Newest(ClusterFacts facts) => facts.Answers.MaxBy(static answer => answer.Applied);
}
