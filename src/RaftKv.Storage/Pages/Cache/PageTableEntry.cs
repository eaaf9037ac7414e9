using System.Runtime.InteropServices;

namespace RaftKv.Storage.Pages;

/// <summary>The in-memory state of one page number. The flags are separate bytes, because different threads write them.</summary>
[StructLayout(LayoutKind.Sequential, Size = 16)]
internal struct PageTableEntry
{
    public const byte InMemoryOnly = 1;
    public const byte BeingWritten = 2;

    /// <summary>Address of the page's frame; 0 when it is not cached. Unlinked before the frame is retired.</summary>
    public long FrameAddress;

    /// <summary>
    /// <see cref="InMemoryOnly"/> while the only copy is in memory, and <see cref="BeingWritten"/> during a background write.
    /// A dirty frame is never evicted.
    /// </summary>
    public byte DirtyState;

    /// <summary>Set to 1 on each use. The clock algorithm clears it, and evicts pages where it is 0.</summary>
    public byte ReferencedBit;

    /// <summary>True from the page's creation to its first write. Most pages are replaced before that, and have no checksum to forget.</summary>
    public bool IsNeverWritten;

    /// <summary>Counts the page's entries while <see cref="DirtyPageTracker"/> compacts its queue. Otherwise 0.</summary>
    public int QueuedCount;
}
