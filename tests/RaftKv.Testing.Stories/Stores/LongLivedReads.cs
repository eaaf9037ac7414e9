using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>The readers that keep a view of a member's store open.</summary>
internal sealed class LongLivedReads(KeyValueWorkload workload)
{
    private const long PollMicros = 150_000;

    private readonly List<LongLivedReadChecker> _longLivedReads = [];

    // A reader's view must stay the same across writes, compactions and checkpoints.
    public async Task KeepViewOpenAsync(SimulatedNode node, long endMicros)
    {
        // This reader bypasses the store's API, so a closing store would not wait for it.
        if (node.IsShuttingDown)
            return;
        LongLivedReadChecker longLivedRead = new(node, KeyValueWorkload.MachineOf(node).Store);
        _longLivedReads.Add(longLivedRead);
        try
        {
            for (longLivedRead.VerifyUnchanged(); workload.VirtualNowMicros < endMicros && longLivedRead.IsOpen; longLivedRead.VerifyUnchanged())
            {
                await workload.PauseAsync(PollMicros).ConfigureAwait(false);
                workload.Cluster.ActiveCheckers.Add(typeof(LongLivedReadChecker));
            }
        }
        catch (StorageException error) when (workload.HasDamagedState(node) || node.Disk.IsOff || error is StorageFailedException)
        {
            // A read may fail because of injected damage, a power failure, or an earlier failed flush.
        }
        if (_longLivedReads.Remove(longLivedRead))
            longLivedRead.Dispose();
    }

    public void Close(NodeId member)
    {
        foreach (LongLivedReadChecker longLivedRead in _longLivedReads.Where(longLivedRead => longLivedRead.Member == member))
            longLivedRead.Dispose();
        _longLivedReads.RemoveAll(longLivedRead => longLivedRead.Member == member);
    }
}
