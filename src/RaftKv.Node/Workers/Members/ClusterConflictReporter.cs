using System.Globalization;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Discovery;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Reports a second cluster or a duplicate member (<see cref="IdentityConflictDetector"/>) in the log and the status. Thread-safe.</summary>
/// <remarks>
/// A conflict has the same text whether a handshake or a probe detected it. Only the event IDs differ, because both are already released.
/// </remarks>
/// <param name="self">This member's ID.</param>
/// <param name="clusterId">The cluster's name.</param>
/// <param name="logger">The logger.</param>
/// <param name="clock">The clock.</param>
/// <param name="getLocalDataSummary">
/// Describes this member's data. Returns null while the data is being opened, because its revision would be too low then.
/// </param>
internal sealed class ClusterConflictReporter(
    NodeId self, string clusterId, ILogger logger, TimeProvider clock, Func<MemberDataAgeAndRevision?> getLocalDataSummary)
{
    private const string ResolutionAdviceText =
        "back up both, decide which cluster holds the data that you need, and start the members of the other one with empty directories "
        + "while the chosen cluster has a quorum";

    // Bounds the memory that a sender with many node IDs can use. The cache of reports is cleared at this size.
    private const int CachedReportsMax = 64;

    // How long a report is reused. The other side reconnects every second, and changing revisions would otherwise log each rejection as new.
    private static readonly TimeSpan ReportCacheDuration = TimeSpan.FromMinutes(10);

    // A refused member connects again every second, so a conflict that was not seen for this long is over.
    private static readonly TimeSpan ConflictExpiryTimeout = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Finding, bool IsProbed, bool IsIntact), (long CreatedAt, string Report)> _reportCache = [];
    private volatile ConflictReport? _lastConflict;

    /// <summary>The report of an ongoing conflict, or null.</summary>
    public string? CurrentConflict =>
        _lastConflict is { } lastConflict && clock.GetElapsedTime(lastConflict.SeenAt) < ConflictExpiryTimeout ? lastConflict.Report : null;

    /// <summary>The age and revision of this member's data.</summary>
    public MemberDataAgeAndRevision? LocalDataAgeAndRevision => getLocalDataSummary();

    /// <summary>Reports a second cluster that a handshake has revealed, and returns the full report.</summary>
    /// <param name="member">The member of the other cluster.</param>
    /// <param name="mismatchText">The evidence.</param>
    /// <param name="other">The age and revision of that member's data, or null if its build does not send them.</param>
    public string ReportClusterMismatch(NodeId member, string mismatchText, MemberDataAgeAndRevision? other)
    {
        if (LocalDataAgeAndRevision is not { } summary)
            return mismatchText;
        string report = FormatComparison(mismatchText, DescribeMemberData($"member {self}", summary), DescribeMemberData($"member {member}", other));
        return Publish((mismatchText, IsProbed: false, IsIntact: other is not null), report, NodeLog.ClustersMet);
    }

    /// <inheritdoc cref="IPeerFinderHost.ReportClusterMismatch"/>
    public void ReportClusterMismatch(PeerDiscoveryReport first, PeerDiscoveryReport other)
    {
        string mismatchText = IdentityConflictDetector.DescribeClusterMismatch(
            clusterId, (first.Node, first.ClusterIdentity), (other.Node, other.ClusterIdentity));
        Publish(
            (mismatchText, IsProbed: true, IsIntact: true), FormatComparison(mismatchText, DescribeMemberData(first), DescribeMemberData(other)),
            NodeLog.Conflict);
    }

    /// <summary>Reports that a member has led alone, although its group has other voters. Both sides use the same text.</summary>
    public void ReportSecondLeader(GroupId group, NodeId member)
    {
        string report = $"member {member} has led group {group} as its only voter, but the cluster {clusterId} has other voters; that member's disk "
            + "has lost flushed data or is an older copy, and the cluster lacks the writes that it has accepted since; stop it, move its data "
            + "directory aside and keep it, and start it with an empty one while the others have a quorum";
        Publish((report, IsProbed: false, IsIntact: true), report, NodeLog.ClustersMet);
    }

    /// <summary>Reports that another process uses this member's ID.</summary>
    /// <param name="otherProcessDetails">What is known about the other process, as part of a sentence.</param>
    /// <param name="wasFoundByProbe">Whether a probe found it.</param>
    public void ReportDuplicateMemberId(string otherProcessDetails, bool wasFoundByProbe) => Publish(
        (otherProcessDetails, wasFoundByProbe, IsIntact: true),
        $"two processes claim to be member {self}, and {otherProcessDetails}. Settings or a data directory were copied, "
            + "or two stores that ran alone have met; "
        + IdentityConflictDetector.DuplicateMemberAdvice,
        wasFoundByProbe ? NodeLog.Conflict : NodeLog.SameNodeId);

    // The members are sorted, so that both sides report the same text.
    private static string FormatComparison(string mismatchText, params string[] memberDescriptions) =>
        $"{mismatchText}: {string.Join(", ", memberDescriptions.Order(StringComparer.Ordinal))}; {ResolutionAdviceText}";

    private string Publish((string Finding, bool IsProbed, bool IsIntact) key, string report, Action<ILogger, NodeId, string> writeLogEntry)
    {
        lock (_lock)
        {
            if (_reportCache.TryGetValue(key, out (long CreatedAt, string Report) cachedReport)
                && clock.GetElapsedTime(cachedReport.CreatedAt) < ReportCacheDuration)
                return SetCurrentConflict(cachedReport.Report);
            if (_reportCache.Count >= CachedReportsMax)
                _reportCache.Clear();
            _reportCache[key] = (clock.GetTimestamp(), report);
        }
        // Update the status first, so that a caller that reacts to the log entry finds the conflict there.
        SetCurrentConflict(report);
        writeLogEntry(logger, self, report);
        return report;
    }

    private string SetCurrentConflict(string report) => (_lastConflict = new ConflictReport(report, clock.GetTimestamp())).Report;

    private string DescribeMemberData(PeerDiscoveryReport report) => DescribeMemberData(
        $"{DiscoveryLogFormatter.FormatMember(report.Node, report.AdvertisedAddress)} ({report.ClusterIdentity:x16})",
        new MemberDataAgeAndRevision(CreatedAtUnixSeconds: 0, report.LastLogPosition.Index.Value, IsRevision: false));

    private string DescribeMemberData(string memberLabel, MemberDataAgeAndRevision? summary)
    {
        if (summary is not { } dataSummary)
            return $"{memberLabel} does not report its age and revision";
        string description = string.Create(
            CultureInfo.InvariantCulture, $"{memberLabel} is at {(dataSummary.IsRevision ? "revision" : "entry")} {dataSummary.RevisionOrIndex}");
        if (dataSummary.CreatedAtUnixSeconds <= 0 || dataSummary.CreatedAtUnixSeconds > DateTimeOffset.MaxValue.ToUnixTimeSeconds())
            return description;
        DateTimeOffset createdAt = DateTimeOffset.FromUnixTimeSeconds(dataSummary.CreatedAtUnixSeconds);
        return string.Create(CultureInfo.InvariantCulture, $"{description} and {FormatAge(clock.GetUtcNow() - createdAt)} old (since {createdAt:u})");
    }

    private static string FormatAge(TimeSpan age) => age switch
    {
        { TotalDays: >= 2 } => $"{age.Days} days",
        { TotalHours: >= 2 } => $"{(int)age.TotalHours} hours",
        { TotalMinutes: >= 2 } => $"{(int)age.TotalMinutes} minutes",
        _ => "less than 2 minutes",
    };

    private sealed record ConflictReport(string Report, long SeenAt);
}
