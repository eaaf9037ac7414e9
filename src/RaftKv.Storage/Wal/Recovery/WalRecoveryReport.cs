namespace RaftKv.Storage.Wal;

/// <summary>The torn writes and the damage that were found when a log was opened.</summary>
public sealed class WalRecoveryReport
{
    /// <summary>The incomplete write at the end of the log that was truncated, or null if there was none.</summary>
    public WalTornTail? TornTail { get; init; }

    /// <summary>The damage, in log order. It is always empty unless <see cref="WalOptions.KeepWhatFollowsDamage"/> is set.</summary>
    public IReadOnlyList<WalDamage> Damage { get; init; } = [];

    /// <summary>
    /// The groups that may also have lost their state or their last entries, beyond what <see cref="Damage"/> lists. They are in ascending order.
    /// </summary>
    public IReadOnlyList<long> DoubtfulGroups { get; init; } = [];

    /// <summary>Whether a whole group may have been lost without a trace.</summary>
    public bool MayLackGroups { get; init; }

    /// <summary>Segments read.</summary>
    public int Segments { get; init; }

    /// <summary>Bytes of records read.</summary>
    public long Bytes { get; init; }
}

/// <summary>A write that a crash interrupted. It was never acknowledged.</summary>
/// <param name="File">The segment file.</param>
/// <param name="Offset">Where the log now ends, in bytes from the start of the file.</param>
/// <param name="Bytes">Bytes after it that still held parts of the write.</param>
public sealed record WalTornTail(string File, long Offset, long Bytes);
