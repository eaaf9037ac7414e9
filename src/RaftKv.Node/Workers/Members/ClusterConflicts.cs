using System.Globalization;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Discovery;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Reports a second cluster or a duplicate member (<see cref="Belonging"/>), in the log and the status. For any thread.</summary>
/// <remarks>A finding has the same text whether a handshake or a probe made it. Only the released event ids differ.</remarks>
/// <param name="self">This member.</param>
/// <param name="clusterId">The cluster's name.</param>
/// <param name="logger">Its log.</param>
/// <param name="time">Its clock.</param>
/// <param name="own">Tells of its own data; null while that is being opened, when a revision would be too low.</param>
internal sealed class ClusterConflicts(NodeId self, string clusterId, ILogger logger, TimeProvider time, Func<MemberHistory?> own)
{
    private const string Advice =
        "back up both, decide which cluster holds the data that you need, and start the members of the other one with empty directories";

    // Whoever pretends to be many nodes makes reports begin anew, and takes no memory.
    private const int ReportsMax = 64;

    // A report stays as it is for so long: the other side connects every second, and revisions that move would make each refusal news.
    private static readonly TimeSpan ReportTime = TimeSpan.FromMinutes(10);

    // A refused member connects again every second, so a conflict that was not seen for this long is over.
    private static readonly TimeSpan SeenTime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Finding, bool IsProbed, bool IsWhole), (long MadeAt, string Report)> _reports = [];
    private volatile Sighting? _last;

    /// <summary>The report about a conflict that lasts; null when there is none.</summary>
    public string? Present => _last is { } last && time.GetElapsedTime(last.At) < SeenTime ? last.Report : null;

    /// <summary>What this member says of its own data.</summary>
    public MemberHistory? Own => own();

    /// <summary>A handshake has shown a second cluster. Returns the whole report.</summary>
    /// <param name="member">Who belongs to the other cluster.</param>
    /// <param name="finding">What shows it.</param>
    /// <param name="other">What that member says of its data; null when its build says nothing.</param>
    public string ReportClusters(NodeId member, string finding, MemberHistory? other)
    {
        if (Own is not { } history)
            return finding;
        string report = Compare(finding, Describe($"member {self}", history), Describe($"member {member}", other));
        return Publish((finding, IsProbed: false, IsWhole: other is not null), report, NodeLog.ClustersMet);
    }

    /// <inheritdoc cref="IPeerPort.ReportClusters"/>
    public void ReportClusters(PeerReport one, PeerReport other)
    {
        string finding = Belonging.TwoClusters(clusterId, (one.Node, one.Cluster), (other.Node, other.Cluster));
        Publish((finding, IsProbed: true, IsWhole: true), Compare(finding, Describe(one), Describe(other)), NodeLog.Conflict);
    }

    /// <summary>Another process uses this member's number.</summary>
    /// <param name="where">What is known about the other process, as part of a sentence.</param>
    /// <param name="isProbed">Whether a probe found it.</param>
    public void ReportDuplicate(string where, bool isProbed) => Publish(
        (where, isProbed, IsWhole: true),
        $"two processes claim to be member {self}, and {where}. Settings or a data directory were copied, or two stores that ran alone have met; "
        + Belonging.DuplicateAdvice,
        isProbed ? NodeLog.Conflict : NodeLog.SameNodeId);

    // The same on both sides.
    private static string Compare(string finding, params string[] members) =>
        $"{finding}: {string.Join(", ", members.Order(StringComparer.Ordinal))}; {Advice}";

    private string Publish((string Finding, bool IsProbed, bool IsWhole) key, string report, Action<ILogger, NodeId, string> log)
    {
        lock (_lock)
        {
            if (_reports.TryGetValue(key, out (long MadeAt, string Report) known) && time.GetElapsedTime(known.MadeAt) < ReportTime)
                return Seen(known.Report);
            if (_reports.Count >= ReportsMax)
                _reports.Clear();
            _reports[key] = (time.GetTimestamp(), report);
        }
        // The status comes first, so that whoever reacts to the log entry finds the conflict there.
        Seen(report);
        log(logger, self, report);
        return report;
    }

    private string Seen(string report) => (_last = new Sighting(report, time.GetTimestamp())).Report;

    private string Describe(PeerReport node) => Describe(
        $"{Words.Member(node.Node, node.Address)} ({node.Cluster:x16})",
        new MemberHistory(SinceSeconds: 0, node.Last.Index.Value, IsRevision: false));

    private string Describe(string member, MemberHistory? history)
    {
        if (history is not { } told)
            return $"{member} does not report its age and revision";
        string holds = string.Create(CultureInfo.InvariantCulture, $"{member} is at {(told.IsRevision ? "revision" : "entry")} {told.Count}");
        if (told.SinceSeconds <= 0 || told.SinceSeconds > DateTimeOffset.MaxValue.ToUnixTimeSeconds())
            return holds;
        DateTimeOffset since = DateTimeOffset.FromUnixTimeSeconds(told.SinceSeconds);
        return string.Create(CultureInfo.InvariantCulture, $"{holds} and {Age(time.GetUtcNow() - since)} old (since {since:u})");
    }

    private static string Age(TimeSpan age) => age switch
    {
        { TotalDays: >= 2 } => $"{age.Days} days",
        { TotalHours: >= 2 } => $"{(int)age.TotalHours} hours",
        { TotalMinutes: >= 2 } => $"{(int)age.TotalMinutes} minutes",
        _ => "less than 2 minutes",
    };

    private sealed record Sighting(string Report, long At);
}
