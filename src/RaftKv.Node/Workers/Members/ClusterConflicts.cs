using System.Globalization;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Reports that two clusters have met, with what a person needs to choose between them. For any thread.</summary>
/// <param name="self">This member.</param>
/// <param name="logger">Its log.</param>
/// <param name="time">Its clock.</param>
/// <param name="own">Tells of its own data; null while that is being opened, when a revision would be too low.</param>
internal sealed class ClusterConflicts(NodeId self, ILogger logger, TimeProvider time, Func<MemberHistory?> own)
{
    // Whoever pretends to be many nodes makes reports begin anew, and takes no memory.
    private const int ReportsMax = 64;

    // A report stays as it is for so long: the other side connects every second, and revisions that move would make each refusal news.
    private static readonly TimeSpan ReportTime = TimeSpan.FromMinutes(10);

    // A refused member connects again every second, so a conflict that was not seen for this long is over.
    private static readonly TimeSpan SeenTime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<(NodeId Member, string Finding, bool IsWhole), (long MadeAt, string Report)> _reports = [];
    private volatile Sighting? _last;

    /// <summary>The report about a conflict that lasts; null when there is none.</summary>
    public string? Present => _last is { } last && time.GetElapsedTime(last.At) < SeenTime ? last.Report : null;

    /// <summary>What this member says of its own data.</summary>
    public MemberHistory? Own => own();

    /// <summary>The whole report about a finding, which is logged when it is made.</summary>
    /// <param name="member">Who belongs to the other cluster.</param>
    /// <param name="finding">What shows it.</param>
    /// <param name="other">What that member says of its data; null when its build says nothing.</param>
    public string Report(NodeId member, string finding, MemberHistory? other)
    {
        if (Own is not { } history)
            return finding;
        (NodeId, string, bool) key = (member, finding, other is not null);
        string report;
        lock (_lock)
        {
            if (_reports.TryGetValue(key, out (long MadeAt, string Report) known) && time.GetElapsedTime(known.MadeAt) < ReportTime)
                return Seen(known.Report);
            if (_reports.Count >= ReportsMax)
                _reports.Clear();
            (string mine, string its) = (Describe(self, history), Describe(member, other));
            report = $"{finding}: {(self < member ? mine : its)}, {(self < member ? its : mine)}; {Belonging.TwoClustersAdvice}";
            _reports[key] = (time.GetTimestamp(), report);
        }
        NodeLog.ClustersMet(logger, self, report);
        return Seen(report);
    }

    private string Seen(string report) => (_last = new Sighting(report, time.GetTimestamp())).Report;

    private string Describe(NodeId member, MemberHistory? history)
    {
        if (history is not { } told)
            return $"member {member} does not tell its age and revision";
        string holds = string.Create(CultureInfo.InvariantCulture, $"member {member} is at {(told.IsRevision ? "revision" : "entry")} {told.Count}");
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
