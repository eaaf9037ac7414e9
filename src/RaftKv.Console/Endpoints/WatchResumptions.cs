using Microsoft.AspNetCore.Http;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Remembers the watches that this member has just ended, so that their resumptions are not audited again.</summary>
/// <remarks>Any client can send <c>Last-Event-ID</c>, so that header alone must not keep a watch out of the audit trail.</remarks>
internal sealed class WatchResumptions(TimeProvider time)
{
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly List<(Position Watch, long EndedAt)> _expected = [];

    /// <summary>Notes that a request's watch has ended after the given revision.</summary>
    public void Expect(HttpContext context, long revision)
    {
        lock (_lock)
        {
            _expected.RemoveAll(entry => IsExpired(entry.EndedAt));
            _expected.Add((PositionOf(context, revision), time.GetTimestamp()));
        }
    }

    /// <summary>Whether a request continues a watch of the same user, address and prefix. Each watch can be continued once.</summary>
    public bool TryTake(HttpContext context, long revision)
    {
        Position watch = PositionOf(context, revision);
        lock (_lock)
        {
            int index = _expected.FindIndex(entry => entry.Watch == watch && !IsExpired(entry.EndedAt));
            if (index >= 0)
                _expected.RemoveAt(index);
            return index >= 0;
        }
    }

    private static Position PositionOf(HttpContext context, long revision) =>
        new(HttpAudit.UserOf(context), context.Connection.RemoteIpAddress?.ToString(), context.Request.QueryString.Value, revision);

    private bool IsExpired(long endedAt) => time.GetElapsedTime(endedAt) > Grace;

    private sealed record Position(string? User, string? Address, string? Query, long Revision);
}
