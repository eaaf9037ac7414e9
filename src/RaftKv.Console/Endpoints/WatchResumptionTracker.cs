using Microsoft.AspNetCore.Http;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Remembers the watches that this member has just ended, so that their resumptions are not audited again.</summary>
/// <remarks>Any client can send <c>Last-Event-ID</c>, so that header alone must not keep a watch out of the audit trail.</remarks>
internal sealed class WatchResumptionTracker(TimeProvider time)
{
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly List<(WatchResumeKey Watch, long EndedAt)> _expectedResumptions = [];

    /// <summary>Notes that a request's watch has ended after the given revision.</summary>
    public void ExpectResumption(HttpContext context, long revision)
    {
        lock (_lock)
        {
            _expectedResumptions.RemoveAll(entry => IsExpired(entry.EndedAt));
            _expectedResumptions.Add((ResumeKeyOf(context, revision), time.GetTimestamp()));
        }
    }

    /// <summary>Whether a request continues a watch of the same user, address and prefix. Each watch can be continued once.</summary>
    public bool TryConsumeResumption(HttpContext context, long revision)
    {
        WatchResumeKey resumeKey = ResumeKeyOf(context, revision);
        lock (_lock)
        {
            int index = _expectedResumptions.FindIndex(entry => entry.Watch == resumeKey && !IsExpired(entry.EndedAt));
            if (index >= 0)
                _expectedResumptions.RemoveAt(index);
            return index >= 0;
        }
    }

    private static WatchResumeKey ResumeKeyOf(HttpContext context, long revision) =>
        new(HttpCallerIdentity.UserOf(context), context.Connection.RemoteIpAddress?.ToString(), context.Request.QueryString.Value, revision);

    private bool IsExpired(long endedAt) => time.GetElapsedTime(endedAt) > GracePeriod;

    private sealed record WatchResumeKey(string? User, string? Address, string? Query, long Revision);
}
