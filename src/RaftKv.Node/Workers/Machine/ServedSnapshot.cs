using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>A snapshot that another member fetches. The log after it is kept meanwhile, unless the driver cancels the transfer.</summary>
/// <param name="snapshot">The snapshot, which this instance disposes of.</param>
/// <param name="id">Identifies it when a transfer resumes.</param>
/// <param name="post">Passes an input to the driver.</param>
internal sealed class ServedSnapshot(IMachineSnapshot snapshot, long id, Action<NodeInput> post)
    : StateOpenedInput(snapshot.Position), ISnapshotReader, IVerifiableSnapshot
{
    private readonly TaskCompletionSource<ISnapshotReader?> _admitted = new();
    private SnapshotDescription? _description;
    private volatile string? _cancelled;
    private long _bytesRead;
    private int _isClosed;

    // Reference count: one for the open snapshot, and one for a read in flight. The last user disposes, so a cancellation never waits for the disk.
    private int _users = 1;

    /// <summary>Completes with this snapshot, or with null if the log no longer reaches back to it.</summary>
    public Task<ISnapshotReader?> Admitted => _admitted.Task;

    public SnapshotDescription Description => _description!;

    internal override bool IsOpen => Volatile.Read(ref _isClosed) == 0;

    internal override long BytesSent => Volatile.Read(ref _bytesRead);

    public int Read(long offset, Span<byte> destination)
    {
        if (!TryUse())
            throw new OperationCanceledException(_cancelled);
        try
        {
            int count = snapshot.Read(offset, destination);
            Volatile.Write(ref _bytesRead, Math.Max(_bytesRead, offset + count));
            return count;
        }
        finally
        {
            Release();
        }
    }

    public void Verify()
    {
        if (!TryUse())
            return;
        try
        {
            (snapshot as IVerifiableSnapshot)?.Verify();
        }
        finally
        {
            Release();
        }
    }

    public void Dispose()
    {
        if (TryClose())
            post(new StateClosedInput(Position));
    }

    internal override void Cancel(string reason)
    {
        _cancelled = reason;
        TryClose();
    }

    protected internal override void Admit(Configuration configuration)
    {
        _description = new SnapshotDescription
        {
            Id = id,
            Position = Position,
            Configuration = configuration,
            Length = snapshot.Length,
        };
        _admitted.SetResult(this);
    }

    protected internal override void Refuse()
    {
        TryClose();
        _admitted.SetResult(null);
    }

    private bool TryUse()
    {
        for (int users; (users = Volatile.Read(ref _users)) > 0;)
        {
            if (Interlocked.CompareExchange(ref _users, users + 1, users) == users)
                return true;
        }
        return false;
    }

    private bool TryClose()
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
            return false;
        Release();
        return true;
    }

    private void Release()
    {
        if (Interlocked.Decrement(ref _users) == 0)
            snapshot.Dispose();
    }
}
