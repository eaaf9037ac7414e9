using System.Runtime.InteropServices;

namespace RaftKv.EtcdFiles.Sorting;

/// <summary>Native memory, which returns to the system as soon as it is disposed of. The garbage collector would keep it much longer.</summary>
internal sealed unsafe partial class NativeMemoryBlock : SafeHandle
{
    private const int MadvisePopulateWrite = 23;    // Since Linux 5.14.

    public NativeMemoryBlock(int length)
        : base(0, ownsHandle: true)
    {
        SetHandle((nint)NativeMemory.AlignedAlloc((nuint)length, (nuint)Environment.SystemPageSize));
        Length = length;
    }

    public int Length { get; }

    public override bool IsInvalid => handle == 0;

    /// <summary>The whole block. Do not use it after disposal.</summary>
    public Span<byte> Span
    {
        get
        {
            ObjectDisposedException.ThrowIf(IsClosed, this);
            return new Span<byte>((void*)handle, Length);
        }
    }

    /// <summary>Prefaults the block with one system call, instead of one page fault per page.</summary>
    /// <remarks>This is only a hint. If the system ignores it, the pages are faulted in on first use.</remarks>
    public void Prefault()
    {
        if (OperatingSystem.IsLinux())
            _ = Advise(handle, (nuint)Length, MadvisePopulateWrite);
    }

    protected override bool ReleaseHandle()
    {
        NativeMemory.AlignedFree((void*)handle);
        return true;
    }

    [LibraryImport("libc", EntryPoint = "madvise")]
    private static partial int Advise(nint address, nuint length, int advice);
}
