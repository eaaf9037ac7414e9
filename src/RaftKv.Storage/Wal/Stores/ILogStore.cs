namespace RaftKv.Storage.Wal;

/// <summary>A custom store for a member's log entries and hard state, such as an existing database. It replaces the built-in log.</summary>
/// <remarks>
/// Each group is a number from 0 to <see cref="long.MaxValue"/>, and has its own entries and hard state. Even a member with one Raft group uses
/// several numbers. Entries and hard states contain their own checksums, so damage is detected and never applied. <para> Calls are never concurrent,
/// can come from any thread, and may block. No read occurs between a change and the next <see cref="Flush"/>. A read can throw
/// <see cref="InvalidDataException"/> to report damaged data. Any other exception stops the member, and only <see cref="IDisposable.Dispose"/> is
/// called after it. Disposing must discard the changes that were not flushed. </para> <para> The member counts the flushes in its data directory, so
/// it detects a store that has lost its last flushes. After a power failure, the count may be up to 16 flushes behind. </para> <para>Test your
/// implementation with <c>LogStoreConformance</c> in RaftKv.Testing.</para>
/// </remarks>
public interface ILogStore : IDisposable
{
    /// <summary>Adds an entry after the group's last one.</summary>
    /// <param name="group">The group.</param>
    /// <param name="index">The last entry's index plus one. If the group has no entries, any index above the released ones.</param>
    /// <param name="entry">Never empty; valid only during the call.</param>
    void Append(long group, long index, ReadOnlySpan<byte> entry);

    /// <summary>Reads entries in index order. The caller may stop early, so read them lazily.</summary>
    /// <param name="group">The group.</param>
    /// <param name="first">The first index. The entry exists: it was appended, and not truncated or released.</param>
    /// <param name="last">The last index, inclusive. This entry also exists.</param>
    /// <returns>Arrays that belong to the caller.</returns>
    IEnumerable<byte[]> Read(long group, long first, long last);

    /// <summary>Removes the end of a group's log, because a new leader replaces it.</summary>
    /// <param name="group">The group.</param>
    /// <param name="first">The first index to remove.</param>
    void Truncate(long group, long first);

    /// <summary>Removes the beginning of a group's log, because a snapshot includes it. You can free the space later.</summary>
    /// <param name="group">The group.</param>
    /// <param name="last">The last index to remove. It can be greater than the index of the last entry.</param>
    void Release(long group, long last);

    /// <summary>Replaces a group's hard state: its term, vote, members and log bounds.</summary>
    /// <param name="group">The group.</param>
    /// <param name="state">Never empty; valid only during the call.</param>
    void WriteHardState(long group, ReadOnlySpan<byte> state);

    /// <summary>Reads the last state that was passed to <see cref="WriteHardState"/>.</summary>
    /// <param name="group">The group.</param>
    /// <returns>An array that belongs to the caller; null when there is none.</returns>
    byte[]? ReadHardState(long group);

    /// <summary>
    /// Atomically makes all changes since the last flush durable. After a crash during the call, either all of them exist or none. The member sends
    /// its votes and acknowledgements when the call returns.
    /// </summary>
    void Flush();
}
