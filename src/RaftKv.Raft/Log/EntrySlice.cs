namespace RaftKv.Raft.Log;

/// <summary>Consecutive entries that the core passes to its caller.</summary>
/// <param name="Entries">The entries.</param>
/// <param name="Bytes">The sum of their sizes.</param>
/// <param name="Chunk">The chunk that stores the entries, or null if they are stored elsewhere. Pin it to keep the entries.</param>
internal readonly record struct EntrySlice(ReadOnlyMemory<Entry> Entries, long Bytes, EntryChunk? Chunk)
{
    /// <summary>Creates a slice of entries that are not stored in a chunk.</summary>
    public static EntrySlice FromUnpooledEntries(ReadOnlyMemory<Entry> entries)
    {
        long bytes = 0;
        foreach (Entry entry in entries.Span)
            bytes += entry.SizeBytes;
        return new EntrySlice(entries, bytes, null);
    }
}
