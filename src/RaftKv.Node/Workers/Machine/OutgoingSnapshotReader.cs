using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Transport;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>A snapshot that another member fetches. The log after it is kept meanwhile, unless the driver cancels the transfer.</summary>
/// <param name="snapshot">The snapshot, which this instance disposes of.</param>
/// <param name="host">Provides the thread that disposes of the snapshot.</param>
/// <param name="postInput">Passes an input to the driver.</param>
/// <param name="onError">Receives an exception from disposing.</param>
internal sealed class OutgoingSnapshotReader(IMachineSnapshot snapshot, HostServices host, Action<NodeInput> postInput, Action<Exception> onError)
    : StateOpenedInput(snapshot.Position), ISnapshotReader, IVerifiableSnapshot
{
    private readonly TaskCompletionSource<ISnapshotReader?> _admissionCompletion = new();
    private readonly TaskCompletionSource _disposeCompletion = new();
    private SnapshotDescription? _description;
    private volatile string? _cancelReason;
    private long _furthestReadOffset;
    private int _isClosed;

    // Reference count: one for the open snapshot, and one for a read in flight. The last user disposes, so a cancellation never waits for the disk.
    private int _refCount = 1;

    /// <summary>Completes with this snapshot, or with null if the log no longer reaches back to it.</summary>
    public Task<ISnapshotReader?> WhenAdmitted => _admissionCompletion.Task;

    /// <summary>Completes when the state machine's snapshot has been disposed of.</summary>
    public Task WhenDisposed => _disposeCompletion.Task;

    /// <inheritdoc cref="IMachineSnapshot.Length"/>
    public long? Length { get; } = snapshot.Length;

    public SnapshotDescription Description => _description!;

    internal override bool IsOpen => Volatile.Read(ref _isClosed) == 0;

    internal override long BytesSent => Volatile.Read(ref _furthestReadOffset);

    public int Read(long offset, Span<byte> destination)
    {
        if (!TryAddRef())
            throw new OperationCanceledException(_cancelReason);
        try
        {
            int count = snapshot.Read(offset, destination);
            Volatile.Write(ref _furthestReadOffset, Math.Max(_furthestReadOffset, offset + count));
            return count;
        }
        finally
        {
            ReleaseRef();
        }
    }

    public void Verify()
    {
        if (!TryAddRef())
            return;
        try
        {
            (snapshot as IVerifiableSnapshot)?.Verify();
        }
        finally
        {
            ReleaseRef();
        }
    }

    public void Dispose()
    {
        if (TryClose())
            postInput(new StateClosedInput(Position));
    }

    internal override void Cancel(string reason)
    {
        _cancelReason = reason;
        TryClose();
    }

    protected internal override void Admit(Configuration configuration)
    {
        _description = new SnapshotDescription
        {
            Id = host.Scheduler.NextRandom(),
            Position = Position,
            Configuration = configuration,
            Length = Length,
        };
        _admissionCompletion.SetResult(this);
    }

    protected internal override void Refuse()
    {
        TryClose();
        _admissionCompletion.SetResult(null);
    }

    private bool TryAddRef()
    {
        for (int refCount; (refCount = Volatile.Read(ref _refCount)) > 0;)
        {
            if (Interlocked.CompareExchange(ref _refCount, refCount + 1, refCount) == refCount)
                return true;
        }
        return false;
    }

    private bool TryClose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return false;
        ReleaseRef();
        return true;
    }

    // The last user may be the loop or a timer, which must not run the state machine's code.
    private void ReleaseRef()
    {
        if (Interlocked.Decrement(ref _refCount) == 0)
            host.WorkThreads.Enqueue(DisposeSnapshot);
    }

    private void DisposeSnapshot()
    {
        try
        {
            snapshot.Dispose();
        }
        catch (Exception e)
        {
            onError(e);
        }
        _disposeCompletion.SetResult();
    }
}
