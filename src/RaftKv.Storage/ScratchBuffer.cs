namespace RaftKv.Storage;

/// <summary>Manages reusable, uninitialized scratch arrays that grow as needed.</summary>
internal static class ScratchBuffer
{
    /// <summary>Returns the array, after replacing it if it is too small. The old content is not copied.</summary>
    public static byte[] EnsureCapacity(ref byte[] scratch, int bytes)
    {
        if (scratch.Length < bytes)
            scratch = GC.AllocateUninitializedArray<byte>(Math.Max(bytes, 2 * scratch.Length));
        return scratch;
    }
}
