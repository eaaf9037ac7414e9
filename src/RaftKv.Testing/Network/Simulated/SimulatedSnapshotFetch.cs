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
    SimulatedNetwork network, VirtualTimeEventQueue events, NodeId to, GroupId group, SnapshotOrder request, ISnapshotSink sink,
    Action<Action> runOnReceiver)
{
    // Pieces are small, so that faults also hit the transfer of small snapshots.
    private const int ChunkBytes = 4096;

    private const long RetryDelayMicros = 100_000;
    private const long UnreachableTimeoutMicros = 2_000_000;
    private const long StallTimeoutMicros = 30_000_000;

    // Only a paused sender takes this long to open a snapshot. The real transport detects such a sender with a second connection.
    private const long OpenTimeoutMicros = 10_000_000;

    private long? _snapshotId;
    private long _receivedBytes;
    private long _startedAtMicros;
    private long _lastProgressMicros;

    public NodeId Receiver { get; } = to;

    public GroupId Group { get; } = group;

    public void Start()
    {
        _startedAtMicros = _lastProgressMicros = events.NowMicros;
        if (sink.Held is { } receivedPrefix)
            (_snapshotId, _receivedBytes) = (receivedPrefix.Id, receivedPrefix.Bytes);
        Connect();
    }

    public void Abort(string reason)
    {
        network.OnFetchEnded(this);
        runOnReceiver(() => sink.Abort(reason));
    }

    private void Connect() => SimulateRoundTrip(bytes: 0, () =>
    {
        if (!network.TryRunOnSnapshotSource(request.From, OpenSnapshot))
            RetryOrAbort();
    });

    private void RetryOrAbort()
    {
        if (events.NowMicros - _lastProgressMicros >= Math.Max(UnreachableTimeoutMicros, _lastProgressMicros - _startedAtMicros))
            Abort($"member {request.From} has been away for as long as the transfer had run");
        else
            OnDisconnected();
    }

    private void OpenSnapshot(ISimulatedNetworkMember source)
    {
        ISnapshotReader? existingReader = network.SnapshotRegistry.Find(request.From, Receiver, Group);
        if (existingReader is not null && existingReader.Description.Id == _snapshotId
            && existingReader.Description.Position.Index >= request.AtLeast.Index)
        {
            events.ScheduleAfter(0, WrapWithActiveCheck(() => BeginTransfer(existingReader.Description)));
            return;
        }
        bool isWaitingForOpen = true;
        bool TryEndWaitForOpen() => Interlocked.Exchange(ref isWaitingForOpen, false) && network.IsFetchActive(this);
        void OnOpenFailed()
        {
            if (TryEndWaitForOpen())
                RetryOrAbort();
        }
        events.ScheduleAfter(OpenTimeoutMicros, OnOpenFailed);
        source.OpenSnapshot(Group, request.AtLeast, openedReader => OnOpened(openedReader, TryEndWaitForOpen()), OnOpenFailed);
    }

    private void OnOpened(ISnapshotReader? reader, bool isWaitingForOpen)
    {
        if (isWaitingForOpen && reader is not null && network.MaySendSnapshot?.Invoke(request.From, Receiver) != false)
        {
            network.SnapshotRegistry.Add(request.From, Receiver, Group, reader);
            BeginTransfer(reader.Description);
            return;
        }
        reader?.Dispose();
        if (isWaitingForOpen)
            Abort($"member {request.From} has no state that includes {request.AtLeast}");
    }

    private void BeginTransfer(SnapshotDescription description)
    {
        if (description.Id != _snapshotId)
            _receivedBytes = 0;
        _snapshotId = description.Id;
        runOnReceiver(() => sink.Begin(description, _receivedBytes));
        FetchNextChunk();
    }

    private void FetchNextChunk() => SimulateRoundTrip(ChunkBytes, () =>
    {
        byte[] chunk = new byte[ChunkBytes];
        int? bytesRead = null;
        string? refusalReason = null;
        network.TryRunOnSnapshotSource(request.From, _ =>
        {
            try
            {
                bytesRead = network.SnapshotRegistry.Find(request.From, Receiver, Group)?.Read(_receivedBytes, chunk);
            }
            catch (Exception e) when (e is OperationCanceledException or StorageCorruptException)
            {
                refusalReason = e.Message;
            }
        });
        if (refusalReason is not null)
        {
            network.SnapshotRegistry.Close(request.From, Receiver, Group);
            Abort($"member {request.From} refused: {refusalReason}");
            return;
        }
        if (bytesRead is null)
            OnDisconnected();
        else if (bytesRead == 0)
            Complete();
        else
            WriteChunk(chunk.AsMemory(0, bytesRead.Value));
    });

    private void WriteChunk(ReadOnlyMemory<byte> chunk)
    {
        runOnReceiver(() => sink.Write(_receivedBytes, chunk.Span));
        _receivedBytes += chunk.Length;
        _lastProgressMicros = events.NowMicros;
        FetchNextChunk();
    }

    private void Complete()
    {
        network.OnFetchEnded(this);
        bool isAccepted = false;
        runOnReceiver(() =>
        {
            sink.Complete();
            isAccepted = true;
        });
        if (!isAccepted)
            network.TryRunOnSnapshotSource(
                request.From, _ => (network.SnapshotRegistry.Find(request.From, Receiver, Group) as IVerifiableSnapshot)?.Verify());
        network.SnapshotRegistry.Close(request.From, Receiver, Group);
    }

    private void OnDisconnected()
    {
        if (events.NowMicros - _lastProgressMicros > StallTimeoutMicros)
            Abort("nothing has come for a long time");
        else
            events.ScheduleAfter(RetryDelayMicros, WrapWithActiveCheck(Connect));
    }

    private void SimulateRoundTrip(int bytes, Action onSuccess) =>
        network.SimulateRoundTrip(request.From, Receiver, bytes, WrapWithActiveCheck(onSuccess), WrapWithActiveCheck(OnDisconnected));

    private Action WrapWithActiveCheck(Action work) => () =>
    {
        if (network.IsFetchActive(this))
            work();
    };
}
