using RaftKv.Node.Driver;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>
/// Computes digests of state slices on the checkpoint threads, in parallel with applying. At most one slice is queued, because a member that is
/// catching up has no use for older ones.
/// </summary>
internal sealed class SliceWorker
{
    private readonly IAttestedMachine _machine;
    private readonly Action<NodeInput> _post;
    private readonly WorkQueue<bool> _jobs;
    private readonly Lock _lock = new();
    private OpenedSlice? _waiting;

    // Counts snapshot installations. A slice that was opened before the latest one is discarded.
    private int _installations;

    public SliceWorker(HostServices host, IAttestedMachine machine, Action<NodeInput> post, Action<Exception> failed)
    {
        _machine = machine;
        _post = post;
        _jobs = new WorkQueue<bool>(host.CheckpointThreads, _ => ComputeDigest(), failed);
    }

    /// <summary>Opens a slice as of an entry. Called between two batches.</summary>
    public void Open(LogPosition position, ReadOnlyMemory<byte> from, int format)
    {
        OpenedSlice opened = new(position, from, _machine.OpenSlice(from, format), _installations);
        Interlocked.Exchange(ref _waiting, opened)?.Slice.Dispose();
        _jobs.Add(true);
    }

    /// <summary>Called between two batches, before another member's state is installed. No digest of the current state is reported.</summary>
    public void Discard()
    {
        lock (_lock)
            _installations++;
        Interlocked.Exchange(ref _waiting, null)?.Slice.Dispose();
    }

    /// <summary>Disposes of any queued slice. No slice may be opened afterwards.</summary>
    public async Task StopAsync()
    {
        await _jobs.StopAsync().ConfigureAwait(true);
        Interlocked.Exchange(ref _waiting, null)?.Slice.Dispose();
    }

    private void ComputeDigest()
    {
        if (Interlocked.Exchange(ref _waiting, null) is not { } opened)
            return;
        using IMachineSlice slice = opened.Slice;
        AttestedInput attested = Attest(opened);
        lock (_lock)
        {
            if (opened.Installation == _installations)
                _post(attested);
        }
    }

    private static AttestedInput Attest(OpenedSlice opened)
    {
        try
        {
            return new AttestedInput(opened.Position, opened.From, opened.Slice.Compute());
        }
        catch (StorageCorruptException damage)
        {
            return new AttestedInput(opened.Position, opened.From, null, damage.Message);
        }
    }

    private sealed record OpenedSlice(LogPosition Position, ReadOnlyMemory<byte> From, IMachineSlice Slice, int Installation);
}
