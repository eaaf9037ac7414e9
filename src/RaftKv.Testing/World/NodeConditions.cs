using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>The current speed and limits of a simulated member's machine. You can change them at any time.</summary>
internal sealed class NodeConditions
{
    /// <summary>How long a tick takes on this member's clock.</summary>
    /// <value>In microseconds. Initially the cluster's tick, plus or minus up to 2%.</value>
    public long TickMicros { get; set; }

    /// <summary>The longest time a write of the log takes.</summary>
    /// <value>Microseconds; set at the start to <see cref="SimulatedClusterOptions.DiskMicrosMax"/>.</value>
    public long DiskMicrosMax { get; set; }

    /// <summary>
    /// The memory limit for entries, separately for those in the log's window, those being applied and those being written
    /// (<see cref="EntryLimits"/>).
    /// </summary>
    /// <value>Bytes; default null, for the core's own limits. 0 rejects new entries.</value>
    public long? EntryBytesMax { get; set; }

    /// <summary>Whether log writes hang. They resume when it becomes false.</summary>
    /// <value>Default false.</value>
    public bool DiskHangs { get; set; }

    /// <summary>How far the wall clock is ahead of the simulation's time, in microseconds. It keeps running while the member is down.</summary>
    internal long WallClockAheadMicros { get; set; }

    /// <summary>The extra time that every flush of the log takes, in microseconds.</summary>
    internal long FlushDelayMicros { get; set; }

    /// <summary>The extra time that each job of the apply thread takes, in microseconds.</summary>
    internal long ApplyDelayMicros { get; set; }

    /// <summary>The bandwidth of the log's disk, or null if it has no limit.</summary>
    internal long? LogBytesPerSecond { get; set; }
}
