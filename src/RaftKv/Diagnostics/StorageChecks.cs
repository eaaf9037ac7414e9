using RaftKv.Node;
using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>Checks disk latency, free space, alarms, the store's size, and that the members' stores are identical.</summary>
internal static class StorageChecks
{
    // The default heartbeat interval. Every write waits for a flush, and at ten times this latency a leader hands over to a faster member.
    private const double FlushMillisecondsMax = 100;
    private const int FlushSamplesMin = 5;

    // Room for new log segments. The check adds the store's size, because a state transfer or a backup needs that much again.
    private const long FreeBytesMin = 256L * 1024 * 1024;

    private const string FreeSpaceAdvice = "delete keys, then remove their history with `raftkv compact`";
    private const string RaiseQuotaAdvice = "raise `StoreBytesMax` (server: `--quota-backend-bytes`) and restart the members one by one";

    // Without a majority for one state, the members that have it may be no quorum, and could then never readmit an emptied member.
    private const string KeepOneStateAdvice = "Stop all members, and run `raftkv force-new-cluster` on one with the correct state. Move the "
        + "directories of the others aside, and add them again. Do not only empty them, because the remaining members need a quorum.";

    public static IEnumerable<Finding> Run(ClusterFacts facts) =>
        facts.Answers.SelectMany(report => CheckDisk(report, facts.NameOf(report.Id), SnapshotBytesFor(report, facts)))
            .Concat(CheckAlarms(facts)).Concat(CheckQuotaAndHistorySize(facts)).Concat(CheckHashes(facts));

    // A member that lags has a smaller store than the one that it will receive.
    private static long SnapshotBytesFor(MemberFacts report, ClusterFacts facts) =>
        report.IsWitness ? 0 : facts.Answers.Max(static other => other.StoreBytesUsed);

    private static IEnumerable<Finding> CheckDisk(MemberFacts report, string memberName, long snapshotBytes)
    {
        if (report is { Flushes: >= FlushSamplesMin, FlushMilliseconds: >= FlushMillisecondsMax })
        {
            string leaderAdvice = report.Leader == report.Id ? " Meanwhile, transfer leadership with `raftkv move-leader`." : "";
            yield return new Finding(
                CheckNames.Flush, IsCritical: false, [memberName],
                $"The disk of member {memberName} is slow: half of its last {report.Flushes} flushes took "
                + $"{FormatNumber(report.FlushMilliseconds)} ms or more.",
                $"Move the log to a separate, fast disk with `LogDirectory` (server: `--wal-dir`).{leaderAdvice}");
        }
        if (report.IsShortOfSpace || report.FreeBytes < FreeBytesMin + snapshotBytes)
        {
            yield return new Finding(
                CheckNames.Space, report.IsShortOfSpace, [memberName],
                report.IsShortOfSpace
                    ? $"The disk of member {memberName} is full, so the member rejects puts."
                    : $"The disk of member {memberName} has only {FormatSize(report.FreeBytes!.Value)} free. Its log needs "
                        + $"{FormatSize(FreeBytesMin)}, and catching up from a snapshot needs about {FormatSize(snapshotBytes)}.",
                $"Free space on the disk or enlarge it; or {FreeSpaceAdvice}.{DescribeMissingReserve(report.CopyOnWriteFileSystem)}");
        }
    }

    private static string DescribeMissingReserve(string? fileSystem) => fileSystem is null ? ""
        : $" Preallocation reserves nothing on {(fileSystem == "xfs" ? "XFS while a reflink copy shares the member's files" : fileSystem)}, so on a "
            + "full disk even deletes can fail, and a restarted member cannot vote or lead.";

    // All members have the same alarms, unless one is behind.
    private static IEnumerable<Finding> CheckAlarms(ClusterFacts facts)
    {
        foreach (IGrouping<string, AlarmFacts> alarms in FindMostUpToDateMember(facts)?.Alarms.GroupBy(static alarm => alarm.Kind) ?? [])
        {
            string alarmClearingAdvice = alarms.All(static alarm => alarm.EndsByItself)
                ? "The alarm then clears automatically."
                : "Then run `raftkv disarm`.";
            (string reason, string nextStep) = alarms.Key switch
            {
                "NoSpace" => ("the store has reached its quota", $"To free space, {FreeSpaceAdvice}; or {RaiseQuotaAdvice}."),
                "Corrupt" => ("the members hold different states, and no majority agrees", "Release 0.7 and earlier can raise this alarm "
                    + "falsely. In that case, upgrade all members and activate the new format. If the states still differ, use the leader's log to "
                    + $"decide which state is correct. {KeepOneStateAdvice}"),
                _ => ("a newer release has raised it", "Read the leader's log."),
            };
            yield return new Finding(
                CheckNames.Alarm, IsCritical: true, [], $"The alarm {alarms.Key} is active, so puts are rejected: {reason}.",
                $"{nextStep} {alarmClearingAdvice}");
        }
    }

    private static IEnumerable<Finding> CheckQuotaAndHistorySize(ClusterFacts facts)
    {
        MemberFacts? fullestMember = facts.Answers.Where(static report => report.QuotaBytes > 0 && report.StoreBytesUsed >= report.QuotaBytes / 5 * 4)
            .MaxBy(static report => (double)report.StoreBytesUsed / report.QuotaBytes);
        if (fullestMember is not null && FindMostUpToDateMember(facts)!.Alarms.All(static alarm => alarm.Kind != "NoSpace"))
        {
            yield return new Finding(
                CheckNames.Space, IsCritical: false, [],
                $"The store uses {FormatSize(fullestMember.StoreBytesUsed)}. "
                    + $"Puts are rejected when it reaches {FormatSize(fullestMember.QuotaBytes)}.",
                $"To free space, {FreeSpaceAdvice}; or {RaiseQuotaAdvice}.");
        }
        if (facts.Answers.FirstOrDefault(static report => report.HistoryWarning is not null) is { } memberWithLargeHistory)
        {
            yield return new Finding(
                CheckNames.History, IsCritical: false, [],
                $"Most of the store's {FormatSize(memberWithLargeHistory.StoreBytesUsed)} are old revisions, and no retention is configured.",
                "Set `HistoryBytesMax` (server: `--auto-compaction-retention`). `raftkv compact` removes them once.");
        }
    }

    private static IEnumerable<Finding> CheckHashes(ClusterFacts facts)
    {
        foreach (MemberFacts report in facts.Answers.Where(static report => report.IsRebuilding || report.Damage is not null))
        {
            string memberName = facts.NameOf(report.Id);
            yield return report.Damage is { } damage
                ? new Finding(
                    CheckNames.Hash, IsCritical: true, [memberName], $"A part of the store of member {memberName} cannot be read: {damage}",
                    report.IsDamageUnrepairable
                        ? $"Check its disk. {NodeErrorFactory.OnlyCopyAdvice}. Until then, compaction may not free space."
                        : "Check its disk. If another voter has the data, the member rebuilds its store automatically; if reads keep failing and "
                            + "the other members have a quorum, restart it with an empty directory on another disk. If no other voter has the data, "
                            + "use `raftkv salvage` or a backup.")
                : new Finding(
                    CheckNames.Hash, IsCritical: false, [memberName],
                    $"The state of member {memberName} was damaged or had diverged, and is being rebuilt.",
                    "Wait for the rebuild. If it happens again, check the memory and the disk of its machine.");
        }
        // Compare only hashes over the same revisions. A compaction legitimately changes the hash.
        foreach (IGrouping<(long, long Revision), MemberFacts> comparableReports in facts.Answers.Where(static report => report.Hash is not null)
            .GroupBy(static report => (report.Hash!.CompactedRevision, report.Hash.Revision)))
        {
            string[][] memberNamesByHash =
            [
                .. comparableReports.GroupBy(static report => report.Hash!.Value, report => facts.NameOf(report.Id))
                    .Select(static group => group.ToArray()).OrderByDescending(static group => group.Length),
            ];
            if (memberNamesByHash.Length > 1)
                yield return HashMismatchFinding(memberNamesByHash, comparableReports.Key.Revision);
        }
    }

    private static Finding HashMismatchFinding(string[][] memberNamesByHash, long revision)
    {
        string[] differingMemberNames = [.. memberNamesByHash.Skip(1).SelectMany(static group => group)];
        return memberNamesByHash[0].Length > differingMemberNames.Length
            ? new Finding(
                CheckNames.Hash, IsCritical: true, differingMemberNames,
                $"Up to revision {FormatNumber(revision)} the history of {FormatMembers(differingMemberNames)} differs from that of "
                    + $"{FormatMembers(memberNamesByHash[0])}.",
                $"Members repair this automatically unless `AttestationInterval` is zero. If it persists and the other members have a quorum, "
                + $"stop {FormatMembers(differingMemberNames)}, check memory and disk, and restart with an empty directory.")
            : new Finding(
                CheckNames.Hash, IsCritical: true, [.. memberNamesByHash[0], .. differingMemberNames],
                $"Up to revision {FormatNumber(revision)} {FormatMembers([.. memberNamesByHash[0], .. differingMemberNames])} hold "
                + "different histories, and no majority agrees.",
                $"Back up each with `raftkv snapshot save`, and decide which is correct. {KeepOneStateAdvice}");
    }

    private static MemberFacts? FindMostUpToDateMember(ClusterFacts facts) => facts.Answers.MaxBy(static report => report.Applied);
}
