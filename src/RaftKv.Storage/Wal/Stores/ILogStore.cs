namespace RaftKv.Storage.Wal;

/// <summary>Keeps a member's entries and hard state in place of the built-in log, as in a database that the application has anyway.</summary>
/// <remarks>
/// A group is a number from 0 to <see cref="long.MaxValue"/> with its own entries and hard state; even a member with one Raft group uses a few.
/// Entries and hard states are bytes that carry their own checksums, so damage is noticed and never applied.
/// <para>
/// Calls come one at a time, from any thread, and may block. Nothing is read between a change and the next <see cref="Flush"/>. A call that
/// throws stops the member, and only <see cref="IDisposable.Dispose"/> is called after it. The exception is an <see cref="InvalidDataException"/>
/// from a read, which says that those bytes are damaged. Disposing drops what was not flushed.
/// </para>
/// <para>
/// The member counts the flushes in its data directory, and so detects a store that comes back without its last ones. After a power cut,
/// up to 16 of the newest flushes may be missing from that count.
/// </para>
/// <para><c>LogStoreConformance</c> in RaftKv.Testing checks an implementation.</para>
/// </remarks>
public interface ILogStore : IDisposable
{
    /// <summary>Adds an entry after the group's last one.</summary>
    /// <param name="group">The group.</param>
    /// <param name="index">One more than that of the last entry. If the group has none, any index above all that were released.</param>
    /// <param name="entry">Never empty; valid only during the call.</param>
    void Append(long group, long index, ReadOnlySpan<byte> entry);

    /// <summary>Reads entries in the order of their indexes. The caller may stop early, so read them as they are asked for.</summary>
    /// <param name="group">The group.</param>
    /// <param name="first">The first index; it was appended, and neither truncated nor released.</param>
    /// <param name="last">The last index, inclusive, of which the same holds.</param>
    /// <returns>Arrays that belong to the caller.</returns>
    IEnumerable<byte[]> Read(long group, long first, long last);

    /// <summary>Removes the end of a group's log, because a new leader replaces it.</summary>
    /// <param name="group">The group.</param>
    /// <param name="first">The first index that goes.</param>
    void Truncate(long group, long first);

    /// <summary>Gives up the beginning of a group's log, because a snapshot includes it. The space may be freed later.</summary>
    /// <param name="group">The group.</param>
    /// <param name="last">The last index that goes; it may lie beyond the last entry.</param>
    void Release(long group, long last);

    /// <summary>Replaces what a group remembers beside its entries: term, vote, members, and where its log begins and ends.</summary>
    /// <param name="group">The group.</param>
    /// <param name="state">Never empty; valid only during the call.</param>
    void WriteHardState(long group, ReadOnlySpan<byte> state);

    /// <summary>Reads what <see cref="WriteHardState"/> was given last.</summary>
    /// <param name="group">The group.</param>
    /// <returns>An array that belongs to the caller; null when there is none.</returns>
    byte[]? ReadHardState(long group);

    /// <summary>
    /// Makes all changes since the last flush durable together. Once it has returned they survive a power cut. After a crash before that, all of
    /// them are there or none. Votes and acknowledgements leave when it returns.
    /// </summary>
    void Flush();
}
