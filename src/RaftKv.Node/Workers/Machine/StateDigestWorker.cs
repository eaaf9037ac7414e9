using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// Computes digests of state slices on the checkpoint threads, in parallel with applying. At most one slice is queued, because a member that is
/// catching up has no use for older ones.
/// </summary>
internal sealed class StateDigestWorker
{
    private readonly IAttestedMachine _machine;
    private readonly Action<NodeInput> _postInput;
    private readonly SerialBatchQueue<bool> _digestTriggerQueue;
    private readonly Lock _lock = new();
    private StateSliceToDigest? _queuedSlice;

    // Counts snapshot installations. A slice that was opened before the latest one is discarded.
    private int _snapshotInstallCount;

    public StateDigestWorker(HostServices host, IAttestedMachine machine, Action<NodeInput> postInput, Action<Exception> onError)
    {
        _machine = machine;
        _postInput = postInput;
        _digestTriggerQueue = new SerialBatchQueue<bool>(host.CheckpointThreads, _ => DigestQueuedSlice(), onError);
    }

    /// <summary>Opens a slice as of an entry. Called between two batches.</summary>
    public void OpenSlice(LogPosition position, ReadOnlyMemory<byte> sliceStart, int format)
    {
        StateSliceToDigest openedSlice = new(position, sliceStart, _machine.OpenSlice(sliceStart, format), _snapshotInstallCount);
        Interlocked.Exchange(ref _queuedSlice, openedSlice)?.Slice.Dispose();
        _digestTriggerQueue.Add(true);
    }

    /// <summary>Called between two batches, before another member's state is installed. No digest of the current state is reported.</summary>
    public void DiscardSliceBeforeInstall()
    {
        lock (_lock)
            _snapshotInstallCount++;
        Interlocked.Exchange(ref _queuedSlice, null)?.Slice.Dispose();
    }

    /// <summary>Disposes of any queued slice. No slice may be opened afterwards.</summary>
    public async Task StopAsync()
    {
        await _digestTriggerQueue.StopAsync().OnExecutor();
        Interlocked.Exchange(ref _queuedSlice, null)?.Slice.Dispose();
    }

    private void DigestQueuedSlice()
    {
        if (Interlocked.Exchange(ref _queuedSlice, null) is not { } openedSlice)
            return;
        using IMachineSlice slice = openedSlice.Slice;
        AttestedInput digestResult = DigestSlice(openedSlice);
        lock (_lock)
        {
            if (openedSlice.InstallCountAtOpen == _snapshotInstallCount)
                _postInput(digestResult);
        }
    }

    private static AttestedInput DigestSlice(StateSliceToDigest openedSlice)
    {
        try
        {
            return new AttestedInput(openedSlice.Position, openedSlice.SliceStart, openedSlice.Slice.Compute());
        }
        catch (StorageCorruptException damage)
        {
            return new AttestedInput(openedSlice.Position, openedSlice.SliceStart, null, damage.Message);
        }
    }

    private sealed record StateSliceToDigest(LogPosition Position, ReadOnlyMemory<byte> SliceStart, IMachineSlice Slice, int InstallCountAtOpen);
}
