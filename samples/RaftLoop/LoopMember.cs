using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Samples.RaftLoop;

/// <summary>One run of a member that replicates a list of lines. Use it from one thread, and call <see cref="Pump"/> after any input.</summary>
internal sealed class LoopMember(NodeId self, long session, MemberDisk disk)
{
    private const int EntriesPerSnapshot = 16;

    private readonly List<ReadResult> _confirmedReads = [];
    private readonly Dictionary<long, Action<ImmutableList<string>?>> _readers = [];
    private LogPosition _applied = disk.Snapshot.Position;
    private SnapshotOrder? _snapshotOrder;
    private long _lastRequestId;

    public RaftCore Core { get; } = RaftCore.Create(
        new RaftOptions { Self = self, Session = session, Incarnation = disk.Incarnation },
        disk.HardState, disk.Snapshot.Position, disk.Snapshot.Configuration, disk.Entries, applied: disk.Snapshot.Position.Index);

    public ImmutableList<string> Lines { get; private set; } = disk.Snapshot.Lines;

    /// <summary>Sends a message. The network may lose, repeat and reorder messages.</summary>
    public required Action<NodeId, byte[]> Send { get; init; }

    /// <summary>Returns another member's latest snapshot, or null if that member is unreachable.</summary>
    public required Func<NodeId, ListSnapshot?> FetchSnapshot { get; init; }

    public required Action<RaftEvent> Observe { get; init; }

    public void Receive(byte[] bytes)
    {
        if (MessageCodec.TryRead(bytes, out Message? message) == OperationStatus.Done)
            Core.Receive(message!);
    }

    /// <summary>Returns false if the line was refused. Otherwise its outcome is unknown until it appears in <see cref="Lines"/>.</summary>
    public bool Propose(string line) =>
        Core.Propose(++_lastRequestId, Encoding.UTF8.GetBytes(line)).Status is ProposeStatus.Appended or ProposeStatus.Forwarded;

    /// <summary>Starts a linearizable read. The reader gets null if it must try again.</summary>
    public void Read(Action<ImmutableList<string>?> reader)
    {
        if (Core.Read(++_lastRequestId) == ReadStatus.Waiting)
            _readers.Add(_lastRequestId, reader);
        else
            reader(null);
    }

    public void Pump()
    {
        while (Core.HasReady || _snapshotOrder is not null)
        {
            // Install only after all writes, so that none of them reaches the log that the snapshot has replaced.
            if (Core.HasReady)
                Handle(Core.TakeReady());
            else
                InstallSnapshot(_snapshotOrder!.Value);
        }
        foreach (ReadResult read in _confirmedReads.FindAll(read => read.Index <= _applied.Index))
        {
            _confirmedReads.Remove(read);
            CompleteRead(read, Lines);
        }
        if (_applied.Index.Value - disk.Snapshot.Position.Index.Value >= EntriesPerSnapshot)
        {
            disk.Write(new ListSnapshot(_applied, Core.ConfigurationAt(_applied.Index), Lines));
            Core.Compacted(_applied);
        }
    }

    private void Handle(Ready ready)
    {
        SendAll(ready.SendNow.Span);
        if (ready.Persist is { } batch)
            disk.Write(batch);
        Core.Persisted(ready.Number);
        SendAll(ready.SendAfterPersist.Span);
        foreach (Entry entry in ready.Apply.Span)
        {
            if (entry.Kind == EntryKind.Command)
                Lines = Lines.Add(Encoding.UTF8.GetString(entry.Payload.Span));
            _applied = entry.Position;
        }
        Core.Applied(_applied.Index);
        foreach (LogRange range in ready.ReadLog.Span)
            Core.LogRead(range, disk.Read(range));
        foreach (SnapshotOrder order in ready.Snapshots.Span)
            _snapshotOrder = order;
        foreach (ReadResult read in ready.Reads.Span)
        {
            if (read.Outcome == ReadOutcome.Confirmed)
                _confirmedReads.Add(read);
            else
                CompleteRead(read, null);
        }
        foreach (RaftEvent happening in ready.Events.Span)
            Observe(happening);
        Core.Return(ready);
    }

    private void InstallSnapshot(SnapshotOrder order)
    {
        _snapshotOrder = null;
        ListSnapshot? snapshot = FetchSnapshot(order.From);
        if (snapshot is null || snapshot.Position.Index < order.AtLeast.Index || !Core.ShouldInstallSnapshot(snapshot.Position))
        {
            Core.SnapshotFailed();
            return;
        }
        disk.Write(snapshot);
        Lines = snapshot.Lines;
        _applied = snapshot.Position;
        Core.SnapshotInstalled(snapshot.Position, snapshot.Configuration);
    }

    private void CompleteRead(ReadResult read, ImmutableList<string>? lines)
    {
        if (_readers.Remove(read.RequestId, out Action<ImmutableList<string>?>? reader))
            reader(lines);
    }

    private void SendAll(ReadOnlySpan<Message> messages)
    {
        foreach (Message message in messages)
        {
            ArrayBufferWriter<byte> bytes = new();
            MessageCodec.Write(message, bytes);
            Send(message.To, bytes.WrittenSpan.ToArray());
        }
    }
}
