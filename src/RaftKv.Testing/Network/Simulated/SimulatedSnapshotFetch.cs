using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Network;

/// <summary>
/// One snapshot fetch in virtual time. The connection breaks when the network loses a piece. Like the real transport, the fetch then reconnects and
/// resumes.
/// </summary>
internal sealed class SimulatedSnapshotFetch(
    SimulatedNetwork network, EventQueue events, NodeId to, GroupId group, SnapshotOrder order, ISnapshotSink sink, Action<Action> run)
{
    // Pieces are small, so that faults also hit the transfer of small snapshots.
    private const int PieceBytes = 4096;

    private const long RetryMicros = 100_000;
    private const long UnreachableMicros = 2_000_000;
    private const long StallMicros = 30_000_000;

    // Only a paused sender takes this long to open a snapshot. The real transport detects such a sender with a second connection.
    private const long OpenTimeoutMicros = 10_000_000;

    private long? _snapshotId;
    private long _receivedBytes;
    private long _begunAt;
    private long _progressAt;

    public NodeId To { get; } = to;

    public GroupId Group { get; } = group;

    public void Start()
    {
        _begunAt = _progressAt = events.NowMicros;
        if (sink.Held is { } received)
            (_snapshotId, _receivedBytes) = (received.Id, received.Bytes);
        Connect();
    }

    public void Abort(string reason)
    {
        network.OnFetchEnded(this);
        run(() => sink.Abort(reason));
    }

    private void Connect() => Exchange(bytes: 0, () =>
    {
        if (!network.Serve(order.From, Open))
            Retry();
    });

    private void Retry()
    {
        if (events.NowMicros - _progressAt >= Math.Max(UnreachableMicros, _progressAt - _begunAt))
            Abort($"member {order.From} has been away for as long as the transfer had run");
        else
            OnDisconnected();
    }

    private void Open(INetworkMember source)
    {
        ISnapshotReader? existing = network.OpenSnapshots.Find(order.From, To, Group);
        if (existing is not null && existing.Description.Id == _snapshotId && existing.Description.Position.Index >= order.AtLeast.Index)
        {
            events.After(0, IfActive(() => Begin(existing.Description)));
            return;
        }
        bool isAwaited = true;
        bool TryEndWait() => Interlocked.Exchange(ref isAwaited, false) && network.IsActive(this);
        void Fail()
        {
            if (TryEndWait())
                Retry();
        }
        events.After(OpenTimeoutMicros, Fail);
        source.OpenSnapshot(Group, order.AtLeast, opened => OnOpened(opened, TryEndWait()), Fail);
    }

    private void OnOpened(ISnapshotReader? reader, bool isAwaited)
    {
        if (isAwaited && reader is not null && network.MaySendSnapshot?.Invoke(order.From, To) != false)
        {
            network.OpenSnapshots.Add(order.From, To, Group, reader);
            Begin(reader.Description);
            return;
        }
        reader?.Dispose();
        if (isAwaited)
            Abort($"member {order.From} has no state that includes {order.AtLeast}");
    }

    private void Begin(SnapshotDescription description)
    {
        if (description.Id != _snapshotId)
            _receivedBytes = 0;
        _snapshotId = description.Id;
        run(() => sink.Begin(description, _receivedBytes));
        Continue();
    }

    private void Continue() => Exchange(PieceBytes, () =>
    {
        byte[] piece = new byte[PieceBytes];
        int? count = null;
        string? refusal = null;
        network.Serve(order.From, _ =>
        {
            try
            {
                count = network.OpenSnapshots.Find(order.From, To, Group)?.Read(_receivedBytes, piece);
            }
            catch (Exception e) when (e is OperationCanceledException or StorageCorruptException)
            {
                refusal = e.Message;
            }
        });
        if (refusal is not null)
        {
            network.OpenSnapshots.Close(order.From, To, Group);
            Abort($"member {order.From} refused: {refusal}");
            return;
        }
        if (count is null)
            OnDisconnected();
        else if (count == 0)
            Complete();
        else
            WriteChunk(piece.AsMemory(0, count.Value));
    });

    private void WriteChunk(ReadOnlyMemory<byte> piece)
    {
        run(() => sink.Write(_receivedBytes, piece.Span));
        _receivedBytes += piece.Length;
        _progressAt = events.NowMicros;
        Continue();
    }

    private void Complete()
    {
        network.OnFetchEnded(this);
        bool isAccepted = false;
        run(() =>
        {
            sink.Complete();
            isAccepted = true;
        });
        if (!isAccepted)
            network.Serve(order.From, _ => (network.OpenSnapshots.Find(order.From, To, Group) as IVerifiableSnapshot)?.Verify());
        network.OpenSnapshots.Close(order.From, To, Group);
    }

    private void OnDisconnected()
    {
        if (events.NowMicros - _progressAt > StallMicros)
            Abort("nothing has come for a long time");
        else
            events.After(RetryMicros, IfActive(Connect));
    }

    private void Exchange(int bytes, Action onSuccess) => network.Exchange(order.From, To, bytes, IfActive(onSuccess), IfActive(OnDisconnected));

    private Action IfActive(Action work) => () =>
    {
        if (network.IsActive(this))
            work();
    };
}
