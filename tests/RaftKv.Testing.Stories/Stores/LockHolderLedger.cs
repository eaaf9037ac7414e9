using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>The last holder of each lock that depends on a lease.</summary>
internal sealed class LockHolderLedger
{
    private readonly Dictionary<string, ILockHolder> _lockHolders = [];

    /// <summary>Records that a client has acquired a lock, and checks mutual exclusion and the order of fencing tokens.</summary>
    public void RecordAcquired(string name, ILockHolder holder)
    {
        if (_lockHolders.TryGetValue(name, out ILockHolder? previousHolder))
        {
            if (previousHolder.HoldsLock)
            {
                throw new SimulationException(
                    $"Lock {name} has two holders: the previous holder, with token {previousHolder.FencingToken}, may still consider the lock held.");
            }
            if (holder.FencingToken <= previousHolder.FencingToken)
            {
                throw new SimulationException(
                    $"Fencing tokens of lock {name} must increase, but token {holder.FencingToken} follows token {previousHolder.FencingToken}.");
            }
        }
        _lockHolders[name] = holder;
    }
}
