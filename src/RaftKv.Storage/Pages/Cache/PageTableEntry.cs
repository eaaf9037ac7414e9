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

    /// <summary>The checksum of the content that this process last wrote to the page. It is valid while <see cref="WriteState"/> is not 0.</summary>
    public uint LastWrittenChecksum;

    /// <summary>
    /// Nonzero once this process has written the page's current content, which makes <see cref="LastWrittenChecksum"/> valid. See
    /// <see cref="PendingChecksumTracker.PruneUnneededChecksums"/>.
    /// </summary>
    public byte WriteState;

    /// <summary>
    /// <see cref="InMemoryOnly"/> while the only copy is in memory, and <see cref="BeingWritten"/> during a background write.
    /// A dirty frame is never evicted.
    /// </summary>
    public byte DirtyState;

    /// <summary>1 while the page's copy in the file lacks its children's checksums. A checkpoint adds them later.</summary>
    public byte LacksChildChecksums;

    /// <summary>Set to 1 on each use. The clock algorithm clears it, and evicts pages where it is 0.</summary>
    public byte ReferencedBit;
}
