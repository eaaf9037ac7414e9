namespace RaftKv.Storage.Disk;

/// <summary>Rejects big-endian processors, which would misread the files, and 32-bit processes, which would run out of address space.</summary>
internal static class PlatformValidator
{
    /// <exception cref="StoragePlatformException">The processor or process is not supported.</exception>
    public static void ThrowIfUnsupported()
    {
        if (UnsupportedReason(IntPtr.Size, BitConverter.IsLittleEndian) is { } reason)
            throw new StoragePlatformException(reason);
    }

    /// <summary>Returns the reason that a platform is not supported, or null if it is.</summary>
    /// <param name="pointerBytes">The size of a pointer.</param>
    /// <param name="isLittleEndian">Whether the processor is little-endian.</param>
    public static string? UnsupportedReason(int pointerBytes, bool isLittleEndian)
    {
        if (pointerBytes < sizeof(long))
            return "RaftKv needs a 64-bit process, and this one has 32 bits: run it with the 64-bit runtime.";
        return isLittleEndian ? null : "RaftKv needs a little-endian processor such as x64 or Arm64, and this one is big-endian.";
    }
}
