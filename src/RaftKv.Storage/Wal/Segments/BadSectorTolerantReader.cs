using RaftKv.Storage.Disk;

namespace RaftKv.Storage.Wal;

/// <summary>
/// Reads a file that may have bad sectors. It replaces unreadable bytes with filler that looks like neither a record nor empty space.
/// </summary>
internal sealed class BadSectorTolerantReader(IStorageFile file)
{
    /// <summary>The value that replaces each unreadable byte.</summary>
    public const byte UnreadableByteFiller = 0xFF;

    // The unit in which systems read, so one bad sector makes its whole block unreadable.
    private const int BlockBytes = 4096;

    // The most unreadable blocks to tolerate. A device with more is about to fail, and each failed read takes seconds.
    private const int UnreadableBlocksMax = 64;

    private readonly SortedSet<long> _unreadableBlocks = [];

    /// <summary>Reads bytes that lie within the file.</summary>
    /// <exception cref="StorageIoException">Too many blocks are unreadable.</exception>
    public void Read(long offset, Span<byte> destination)
    {
        if (_unreadableBlocks.Count == 0 && TryRead(offset, destination))
            return;
        while (!destination.IsEmpty)
        {
            long blockIndex = offset / BlockBytes;
            int size = (int)Math.Min((blockIndex + 1) * BlockBytes - offset, destination.Length);
            if (_unreadableBlocks.Contains(blockIndex) || !TryRead(offset, destination[..size]))
            {
                if (_unreadableBlocks.Add(blockIndex) && _unreadableBlocks.Count > UnreadableBlocksMax)
                    file.ReadExactly(offset, destination[..size]);
                destination[..size].Fill(UnreadableByteFiller);
            }
            offset += size;
            destination = destination[size..];
        }
    }

    /// <summary>Whether any part of a range was unreadable.</summary>
    public bool IsUnreadable(long offset, long count) =>
        _unreadableBlocks.Count > 0
            && _unreadableBlocks.GetViewBetween(offset / BlockBytes, (offset + Math.Max(count, 1) - 1) / BlockBytes).Count > 0;

    private bool TryRead(long offset, Span<byte> destination)
    {
        try
        {
            file.ReadExactly(offset, destination);
            return true;
        }
        catch (StorageIoException)
        {
            return false;
        }
    }
}
