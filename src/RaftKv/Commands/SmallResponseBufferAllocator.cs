namespace RaftKv.Commands;

/// <summary>Allocates short-lived responses. Small ones share an array, which stays alive as long as any of them does. Not thread-safe.</summary>
internal sealed class SmallResponseBufferAllocator
{
    /// <summary>Larger responses get an array of their own.</summary>
    public const int SmallResponseBytesMax = 128;

    // Bounds the memory that one unread response can keep alive.
    private const int SharedArrayBytes = 2048;

    private byte[] _sharedArray = [];
    private int _usedBytes;

    /// <summary>The writer that is reused to measure and write each response.</summary>
    public FieldWriter Writer { get; } = new();

    /// <summary>Reserves space for the response that the writer has measured.</summary>
    public void BeginResponse(FieldWriter writer)
    {
        if (_usedBytes + writer.Length > _sharedArray.Length)
            (_sharedArray, _usedBytes) = (GC.AllocateUninitializedArray<byte>(SharedArrayBytes), 0);
        writer.BeginWritePass(_sharedArray, _usedBytes);
    }

    /// <summary>Returns the response that was written.</summary>
    public ReadOnlyMemory<byte> EndResponse(FieldWriter writer)
    {
        ReadOnlyMemory<byte> response = writer.GetWrittenBytes();
        _usedBytes += response.Length;
        return response;
    }
}
