using System.Runtime.InteropServices;

namespace RaftKv.Storage.Pages;

/// <summary>One reader's registration, padded to avoid false sharing.</summary>
[StructLayout(LayoutKind.Explicit, Size = 192)]
internal sealed class ReaderSlot(int slotIndex)
{
    public const long IdleSentinel = long.MaxValue;

    /// <summary>
    /// The transaction that the reader sees, or <see cref="IdleSentinel"/>. Pages freed by later transactions are not reused while it is set.
    /// </summary>
    [FieldOffset(64)] public long SnapshotTransactionId = IdleSentinel;

    /// <summary>The epoch in which the reader's access began, or <see cref="IdleSentinel"/>. Frames unlinked since then are not reused.</summary>
    [FieldOffset(72)] public long AccessEpoch = IdleSentinel;

    /// <summary>The frame that the reader keeps pinned while it is idle, or 0 for none.</summary>
    [FieldOffset(80)] public long PinnedFrameAddress;

    /// <summary>Breaks ties between accesses that began in the same epoch.</summary>
    [FieldOffset(92)] public readonly int SlotIndex = slotIndex;

    /// <summary>1 while some reader owns the slot.</summary>
    [FieldOffset(88)] public int InUseFlag;

    /// <summary>A reusable reader for single lookups through this slot. It is created on first use.</summary>
    [FieldOffset(96)] public PageReader? LookupReader;

    /// <summary>Null until the slot's owner has needed the reserve.</summary>
    [FieldOffset(104)] public BorrowedPages? BorrowedPages;
}
