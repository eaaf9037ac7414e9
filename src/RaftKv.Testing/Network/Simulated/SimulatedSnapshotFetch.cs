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
    private const long SilenceMicros = 2_000_000;
    private const long StallMicros = 30_000_000;

    // Only a paused sender takes this long to open a snapshot. The real transport detects such a sender with a second connection.
    private const long FrozenMicros = 10_000_000;

    private long? _heldId;
    private long _heldBytes;
    private long _begunAt;
    private long _progressAt;

    public NodeId To { get; } = to;

    public GroupId Group { get; } = group;

    public void Start()
    {
        _begunAt = _progressAt = events.NowMicros;
        if (sink.Held is { } held)
            (_heldId, _heldBytes) = (held.Id, held.Bytes);
        Connect();
    }

    public void Abort(string reason)
    {
        network.Ended(this);
        run(() => sink.Abort(reason));
    }

    private void Connect() => Step(bytes: 0, () =>
    {
        if (!network.Serve(order.From, Open))
            Retry();
    });

    private void Retry()
    {
        if (events.NowMicros - _progressAt >= Math.Max(SilenceMicros, _progressAt - _begunAt))
            Abort($"member {order.From} has been away for as long as the transfer had run");
        else
            Break();
    }

    private void Open(INetworkMember source)
    {
        ISnapshotReader? kept = network.OpenSnapshots.Find(order.From, To, Group);
        if (kept is not null && kept.Description.Id == _heldId && kept.Description.Position.Index >= order.AtLeast.Index)
        {
            events.After(0, WhileUnderWay(() => Begin(kept.Description)));
            return;
        }
        bool isAwaited = true;
        bool TakeAwaited() => Interlocked.Exchange(ref isAwaited, false) && network.IsUnderWay(this);
        void Fail()
        {
            if (TakeAwaited())
                Retry();
        }
        events.After(FrozenMicros, Fail);
        source.OpenSnapshot(Group, order.AtLeast, opened => Opened(opened, TakeAwaited()), Fail);
    }

    private void Opened(ISnapshotReader? reader, bool isAwaited)
    {
        if (isAwaited && reader is not null && network.MayGive?.Invoke(order.From, To) != false)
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
        if (description.Id != _heldId)
            _heldBytes = 0;
        _heldId = description.Id;
        run(() => sink.Begin(description, _heldBytes));
        Continue();
    }

    private void Continue() => Step(PieceBytes, () =>
    {
        byte[] piece = new byte[PieceBytes];
        int? count = null;
        string? refusal = null;
        network.Serve(order.From, _ =>
        {
            try
            {
                count = network.OpenSnapshots.Find(order.From, To, Group)?.Read(_heldBytes, piece);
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
            Break();
        else if (count == 0)
            Complete();
        else
            Take(piece.AsMemory(0, count.Value));
    });

    private void Take(ReadOnlyMemory<byte> piece)
    {
        run(() => sink.Write(_heldBytes, piece.Span));
        _heldBytes += piece.Length;
        _progressAt = events.NowMicros;
        Continue();
    }

    private void Complete()
    {
        network.Ended(this);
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

    private void Break()
    {
        if (events.NowMicros - _progressAt > StallMicros)
            Abort("nothing has come for a long time");
        else
            events.After(RetryMicros, WhileUnderWay(Connect));
    }

    private void Step(int bytes, Action works) => network.Step(order.From, To, bytes, WhileUnderWay(works), WhileUnderWay(Break));

    private Action WhileUnderWay(Action work) => () =>
    {
        if (network.IsUnderWay(this))
            work();
    };
}
