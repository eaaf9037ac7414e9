using RaftKv.Raft.Log;
using RaftKv.Raft.Messages;

namespace RaftKv.Raft;

/// <summary>The objects that a core reuses. Cores that never run at the same time may share them, which keeps them in the CPU's cache.</summary>
/// <param name="busyCores">For how many busy cores the pools have room.</param>
internal sealed class CorePools(int busyCores)
{
    // More than one core has in flight while its disk keeps up.
    private const int ReadysPerCoreMax = 32;

    private BoundedPool<Ready> _readys = new(busyCores * ReadysPerCoreMax);

    public MessagePool Messages { get; } = new(busyCores);

    public EntryChunkPool Chunks { get; } = new(busyCores);

    public Ready RentReady() => _readys.TakeOrNull() ?? new Ready();

    public void Return(Ready ready)
    {
        ready.ReleaseContentsForReuse(Messages);
        _readys.Add(ready);
    }
}
