using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>Work that follows the leadership, such as a backup. It keeps the leader's uplink full, and each new leader starts it again.</summary>
/// <param name="cluster">A cluster whose uplinks are all limited.</param>
/// <param name="totalBytes">The size of the upload.</param>
/// <param name="startDelayMicros">How long a new leader takes to begin.</param>
internal sealed class LeaderUpload(SimulatedCluster cluster, long totalBytes, long startDelayMicros)
{
    // As with TCP, the queue grows until the router's buffer overflows, and then falls to this part of it.
    private const double QueueShareAfterLoss = 0.7;
    private const long QueueGrowthMicros = 4000;

    private SimulatedNode? _uploader;
    private long _startsAtMicros;
    private long _sentBytes;
    private long _queueMicros;

    /// <summary>How long the router's full buffer takes to drain.</summary>
    public long BufferMicros { get; set; } = 300_000;

    public bool IsComplete => _sentBytes >= totalBytes;

    /// <summary>Sends what fits. Call it far more often than the buffer drains.</summary>
    public void Advance()
    {
        if (IsComplete || cluster.Leader is not { } leader)
            return;
        if (leader != _uploader)
        {
            _uploader = leader;
            _startsAtMicros = cluster.NowMicros + startDelayMicros;
            _sentBytes = _queueMicros = 0;
        }
        if (cluster.NowMicros < _startsAtMicros)
            return;
        _queueMicros = _queueMicros >= BufferMicros ? (long)(QueueShareAfterLoss * BufferMicros) : _queueMicros + QueueGrowthMicros;
        _sentBytes += cluster.Network.BandwidthLimiter.FillUplink(leader.Id, _queueMicros);
    }
}
