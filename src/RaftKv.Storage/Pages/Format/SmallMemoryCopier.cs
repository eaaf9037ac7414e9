using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace RaftKv.Storage.Pages;

/// <summary>Copies short keys and values, for which a call to the general copy routine would cost more than the copy.</summary>
internal static unsafe class SmallMemoryCopier
{
    /// <summary>Copies bytes between ranges that do not overlap. It accesses no memory outside them.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Copy(byte* from, byte* to, int length)
    {
        if (length > 64)
        {
            Buffer.MemoryCopy(from, to, length, length);
        }
        else if (length >= 32)
        {
            CopyBothEnds<Vector256<byte>>(from, to, length);
        }
        else if (length >= 16)
        {
            CopyBothEnds<Vector128<byte>>(from, to, length);
        }
        else if (length >= sizeof(long))
        {
            CopyBothEnds<long>(from, to, length);
        }
        else if (length >= sizeof(int))
        {
            CopyBothEnds<int>(from, to, length);
        }
        else if (length > 0)
        {
            (to[0], to[length >> 1], to[length - 1]) = (from[0], from[length >> 1], from[length - 1]);
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void CopyBothEnds<T>(byte* from, byte* to, int length) where T : unmanaged
    {
        Unsafe.WriteUnaligned(to, Unsafe.ReadUnaligned<T>(from));
        Unsafe.WriteUnaligned(to + length - sizeof(T), Unsafe.ReadUnaligned<T>(from + length - sizeof(T)));
    }
}
