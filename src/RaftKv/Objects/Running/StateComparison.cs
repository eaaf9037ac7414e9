using System.Buffers.Binary;

namespace RaftKv.Objects;

/// <summary>Finds out soon after a command whether the replicas' states differ, without the cost of a snapshot. For one thread at a time.</summary>
/// <remarks>
/// One replica writes a request, at which every replica hashes its state, and then writes its own hash. Equal states can have different bytes, so a
/// different hash only calls for a snapshot, at which the replicas compare their states exactly.
/// </remarks>
internal sealed class StateComparison(TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    // The writer of a request, or of the snapshot that should follow it, may have stopped.
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(15);

    private (long Since, TimeSpan Wait)? _next;
    private long _lastCommand;
    private long _request;

    /// <summary>This replica's hash at the last request, as <see cref="ObjectEntry.Follows"/> holds it; null if it has none.</summary>
    public long? Hash { get; private set; }

    /// <summary>Whether another replica had another hash, and there has been no checkpoint since.</summary>
    public bool Differs { get; set; }

    /// <summary>How long until a request is due; negative if it is overdue.</summary>
    public TimeSpan UntilDue => _next is var (since, wait) ? wait - time.GetElapsedTime(since) : TimeSpan.FromDays(1);

    /// <summary>The replica has loaded a snapshot, so its state up to there is that of the snapshot's writer.</summary>
    public void Reset() => (_next, _lastCommand, Hash, Differs) = (null, 0, null, false);

    public void NoteCommands(long revision) => (_lastCommand, _next) = (revision, _next ?? (time.GetTimestamp(), Interval));

    public void NoteEqual(long revision) => _next = _lastCommand > revision ? (time.GetTimestamp(), Interval) : null;

    /// <summary>Applies a request or another replica's hash.</summary>
    public void Apply(ObjectEntry entry, Func<StateBytes> serialize)
    {
        if (entry.Follows == ObjectEntry.HashRequest)
        {
            (_request, Hash) = (entry.Source!.ModRevision, null);
            try
            {
                Hash = long.MinValue | (BinaryPrimitives.ReadInt64LittleEndian(serialize().Hash.Span) >>> 2);
            }
            catch (Exception)
            {
                // The snapshot fails in the same way, and reports the exception.
                Differs = true;
            }
            _next = (time.GetTimestamp(), RetryInterval);
        }
        else if (entry.Follows == Hash)
        {
            NoteEqual(_request);
        }
        else
        {
            Differs |= Hash is not null;
        }
    }
}
