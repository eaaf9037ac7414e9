using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>One group's interface to the shared log. The disk thread owns the Readys that are being written.</summary>
internal sealed class GroupLogSink(
    LogWriteWorker disk,
    EntryStore store,
    ITransport transport,
    LogReadLimiter readLimiter,
    CommitLatencyTracker timer,
    NodeStatusPublisher publisher,
    Scheduler scheduler,
    Action<NodeInput> post) : ILogSink
{
    private readonly List<Ready> _readyBatch = [];
    private readonly CatchUpReadTracker _catchUpReads = new(disk.Throttle);
    private WalBatch? _stagedBatch;

    /// <summary>Null outside a simulation.</summary>
    public INodeTestHooks? TestHooks { get; init; }

    public void Persist(Ready ready)
    {
        TestHooks?.BeforePersist(ready);
        timer.OnQueuedForDisk(ready);
        disk.EnqueueWrite(this, ready);
    }

    public void Release(LogIndex through) => disk.Enqueue(this, () => post(new ReleasedInput(store.Release(through))));

    public void BeginInstall(LogPosition position, Configuration configuration) => disk.Enqueue(this, () =>
    {
        store.Replacement.Begin(position, configuration);
        post(new InstallBegunInput());
    });

    public void EndInstall() => disk.Enqueue(this, () =>
    {
        store.Replacement.End();
        post(new InstallEndedInput());
    });

    public void Doubt() => disk.Enqueue(this, store.Repair.Doubt);

    public void Distrust() => disk.Enqueue(this, () =>
    {
        store.Replacement.Distrust();
        post(new StateDistrustedInput(store.Base));
    });

    public void Trust() => disk.Enqueue(this, store.Replacement.Trust);

    // Runs on the disk thread, because a concurrent write could change the log between reads.
    public void Serve(NodeId to, RepairAsk ask) => disk.Enqueue(this, () =>
    {
        transport.SendRepair(to, store.Repair.Serve(ask));
        transport.Flush();
    });

    public void Mend(ReadOnlyMemory<Entry> entries) => disk.Enqueue(this, () =>
    {
        store.Repair.Mend(entries.Span);
        publisher.OnEntriesRepaired(entries.Length);
        post(new RepairDoneInput(store.Repair.Damage));
    });

    public void ReleaseDamage(LogPosition machine) => disk.Enqueue(this, () =>
    {
        store.Repair.TryRelease(machine);
        post(new RepairDoneInput(store.Repair.Damage));
    });

    public void BeginAnew(LogPosition machine) => disk.Enqueue(this, () =>
    {
        string damageDescription = store.Repair.Damage.Places;
        publisher.OnLogDiscarded(damageDescription, store.Repair.BeginAnew(scheduler.NextRandom(), machine));
        post(new RepairDoneInput(store.Repair.Damage));
    });

    // Reads use separate threads, so that they do not wait behind flushes. The core requests one range per peer and one to apply, and repeats
    // outstanding requests with every heartbeat.
    public void Read(LogRange range)
    {
        bool isForPeer = IsCatchUpReadForPeer(range);
        if (!isForPeer || _catchUpReads.TryBeginRead(range.First))
        {
            readLimiter.Threads.Enqueue(() => _ = ReadAsync(range, isForPeer));
        }
    }

    /// <summary>Adds a Ready to the next write. Returns true for the first one.</summary>
    public bool AddToBatch(Ready ready)
    {
        Invariant.Check(_stagedBatch is null && (_readyBatch.Count == 0 || ready.Number > _readyBatch[^1].Number));
        _readyBatch.Add(ready);
        return _readyBatch.Count == 1;
    }

    public void StageIntoWalBatch(WalBatch batch) => store.Stage(_readyBatch, _stagedBatch = batch);

    /// <summary>Sends the votes and acknowledgements that waited for the write to be durable.</summary>
    public void SendAfterPersist(ITransport transport)
    {
        Invariant.Check(_stagedBatch is { IsDurable: true });
        foreach (Ready ready in _readyBatch)
        {
            foreach (Message message in ready.SendAfterPersist.Span)
                transport.Send(message);
        }
    }

    /// <summary>Notifies the driver that the write is durable and its messages have been sent.</summary>
    public void OnWriteDurable()
    {
        Invariant.Check(_stagedBatch is { IsDurable: true });
        _stagedBatch = null;
        long lastReadyNumber = _readyBatch[^1].Number;
        _readyBatch.Clear();
        post(new PersistedInput(lastReadyNumber));
    }

    // A read error faults only this group.
    private async Task ReadAsync(LogRange range, bool isForPeer)
    {
        await readLimiter.AcquireReadSlotAsync(isForPeer).ConfigureAwait(true);
        long bytes = 0;
        try
        {
            ReadOnlyMemory<Entry> entries = store.Read(range with { BytesMax = Math.Min(range.BytesMax, readLimiter.BytesPerRead) });
            bytes = BytesOf(entries.Span);
            readLimiter.ReserveMemory(bytes);
            if (isForPeer)
                await _catchUpReads.ThrottleAndEndReadAsync(range.First, bytes).ConfigureAwait(true);
            post(new LogReadInput(range, entries));
        }
        catch (Exception e)
        {
            post(new FaultInput(NodeErrorFactory.FromWorkerException(e)));
        }
        finally
        {
            readLimiter.ReleaseSlotAndMemory(isForPeer, bytes);
        }
    }

    // A leader reads entries that it has already applied only to send them to peers.
    private bool IsCatchUpReadForPeer(LogRange range) => publisher.Status is { Raft.Role: Role.Leader } status && range.First <= status.Applied;

    private static long BytesOf(ReadOnlySpan<Entry> entries)
    {
        long bytes = 0;
        foreach (Entry entry in entries)
            bytes += entry.Payload.Length;
        return bytes;
    }
}
