using RaftKv.Samples.Cluster.Control;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Samples.Cluster.Job;

/// <summary>
/// Watches all keys from the first write, which has revision 2. When the connection ends, it resumes at the next member. Each put has its own
/// revision, so every revision must arrive exactly once and in order.
/// </summary>
internal sealed class RevisionWatcher(ProcessCluster cluster, Workload workload)
{
    private const int FaultsMax = 10;
    private const long FirstRevision = 2;

    private readonly Dictionary<int, long> _seen = [];
    private readonly List<string> _faults = [];
    private long _last = FirstRevision - 1;
    private int _resumed;
    private int _member;

    /// <summary>The last revision that was delivered.</summary>
    public long LastRevision => Volatile.Read(ref _last);

    /// <summary>How often the watch resumed on a new connection.</summary>
    public int Resumed => Volatile.Read(ref _resumed);

    /// <summary>The member that currently serves the watch.</summary>
    public int MemberId => Volatile.Read(ref _member);

    /// <summary>
    /// The events that were out of order, missing, repeated or never written. The list is complete once <see cref="RunAsync"/> has ended.
    /// </summary>
    public IReadOnlyList<string> Faults => _faults;

    /// <summary>Returns the revision at which a key was delivered, or 0 if it was not.</summary>
    public long RevisionOf(int number) => _seen.GetValueOrDefault(number);

    /// <summary>Watches until the token is canceled.</summary>
    /// <param name="first">The list index of the member to start with.</param>
    public async Task RunAsync(int first, CancellationToken cancellationToken)
    {
        for (int member = first; !cancellationToken.IsCancellationRequested; member++)
        {
            Member watched = cluster.Members[member % cluster.Members.Count];
            long before = _last;
            try
            {
                if (watched.Client is { } client)
                    await FollowAsync(watched, client, cancellationToken);
            }
            catch (Exception ended) when (ended is HttpRequestException or IOException or ObjectDisposedException)
            {
                Interlocked.Increment(ref _resumed);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (ControlException refusal)
            {
                Report(refusal.Message);
                return;
            }
            if (_last == before)
                await ProcessCluster.PauseAsync(CancellationToken.None);
        }
    }

    private async Task FollowAsync(Member watched, ControlClient client, CancellationToken cancellationToken)
    {
        Volatile.Write(ref _member, watched.Id);
        await foreach (WatchLine line in client.WatchAsync(_last + 1, cancellationToken))
        {
            foreach (EventReply change in line.Events)
                Take(change);
            if (line.Revision != _last)
                Report($"The batch that ends with revision {_last} says that it ends with {line.Revision}.");
        }
    }

    private void Take(EventReply change)
    {
        if (change.Revision != _last + 1)
            Report($"Revision {change.Revision} came after {_last}.");
        Volatile.Write(ref _last, change.Revision);
        int number = workload.Number(change.Key);
        if (number < 0 || change.Value != workload.Value(change.Key))
            Report($"Revision {change.Revision} puts '{change.Key}' to a value that nobody wrote.");
        else if (!_seen.TryAdd(number, change.Revision))
            Report($"Key '{change.Key}' was put at revision {_seen[number]} and again at {change.Revision}.");
    }

    private void Report(string fault)
    {
        if (_faults.Count < FaultsMax)
            _faults.Add(fault);
    }
}
