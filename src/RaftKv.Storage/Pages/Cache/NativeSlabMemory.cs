using System.Runtime.InteropServices;

namespace RaftKv.Storage.Pages;

/// <summary>
/// Allocates slabs of native memory for frames. Slabs are aligned so that the system can back each with one huge page, which reduces TLB misses.
/// </summary>
internal static unsafe partial class NativeSlabMemory
{
    /// <summary>The size and alignment of a slab, which is the huge page size of the common platforms.</summary>
    public const int SlabBytes = 2 << 20;

    private const int SystemPageBytes = 4096;
    private const int MadviseHugePage = 14;
    private const int MadvisePopulateWrite = 23;    // from Linux 5.14 on

    public static byte* AllocateSlab(int bytes) => (byte*)NativeMemory.AlignedAlloc((nuint)bytes, SlabBytes);

    /// <summary>Advises the system to collapse a full slab into a huge page in the background.</summary>
    /// <remarks>This is only a hint. The slab works either way.</remarks>
    public static void AdviseHugePage(byte* slab)
    {
        if (OperatingSystem.IsLinux())
            _ = Advise(slab, SlabBytes, MadviseHugePage);
    }

    /// <summary>Prefaults a slab with one system call, instead of one page fault for each system page.</summary>
    /// <remarks>
    /// It uses small pages, because a huge page makes the caller wait for 2 MiB of zeroed memory, which a virtual machine's host must first allocate.
    /// This is only a hint: if it fails, the faults occur one by one. Prefaulting concurrently on another thread reduced the load rate by a quarter.
    /// </remarks>
    public static void Prefault(byte* slab, int bytes)
    {
        if (OperatingSystem.IsLinux())
            _ = Advise(slab, (nuint)bytes, MadvisePopulateWrite);
    }

    /// <summary>Writes to every system page of new memory.</summary>
    /// <remarks>
    /// The runtime's memory copy reads its destination first, as a check. On untouched memory, that read would map the shared zero page, and the
    /// following write would then have to unmap it on every processor.
    /// </remarks>
    public static void TouchEachPage(byte* memory, int bytes)
    {
        for (int offset = 0; offset < bytes; offset += SystemPageBytes)
            memory[offset] = 0;
    }

    public static void FreeSlab(byte* slab) => NativeMemory.AlignedFree(slab);

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(void* address, nuint length, int advice);
}
