using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>A long-lived read transaction on a member's store. It must see the same state while the store changes.</summary>
internal sealed class LongLivedReadChecker(SimulatedNode node, MvccStore store) : IDisposable
{
    private readonly MvccReadTransaction _view = store.BeginRead();
    private readonly long _bootNumber = node.BootNumber;
    private uint? _firstViewHash;
    private bool _isDisposed;

    /// <summary>The member that owns the store.</summary>
    public NodeId Member => node.Id;

    /// <summary>Whether the read is open, and the member has not restarted since it began.</summary>
    public bool IsOpen => !_isDisposed && node.BootNumber == _bootNumber;

    /// <summary>Hashes the whole view and compares it with the first hash, if the read is still open.</summary>
    /// <exception cref="SimulationException">The view has changed.</exception>
    public void VerifyUnchanged()
    {
        if (!IsOpen)
            return;
        _view.TryHash(0, out uint hash);
        if ((_firstViewHash ??= hash) != hash)
            throw new SimulationException($"A reader of member {Member} saw the state at revision {_view.Revision} change between two reads.");
    }

    /// <summary>Ends the read.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _view.Dispose();
    }
}
