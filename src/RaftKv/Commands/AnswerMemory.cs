namespace RaftKv.Commands;

/// <summary>Allocates short-lived responses. Small ones share an array, which stays alive as long as any of them does. Not thread-safe.</summary>
internal sealed class AnswerMemory
{
    /// <summary>Larger responses get an array of their own.</summary>
    public const int AnswerBytesMax = 128;

    // Bounds the memory that one unread response can keep alive.
    private const int ArrayBytes = 2048;

    private byte[] _array = [];
    private int _used;

    /// <summary>The writer that is reused to measure and write each response.</summary>
    public WireWriter Writer { get; } = new();

    /// <summary>Reserves space for the response that the writer has measured.</summary>
    public void Begin(WireWriter counted)
    {
        if (_used + counted.Length > _array.Length)
            (_array, _used) = (GC.AllocateUninitializedArray<byte>(ArrayBytes), 0);
        counted.Begin(_array, _used);
    }

    /// <summary>Returns the response that was written.</summary>
    public ReadOnlyMemory<byte> End(WireWriter written)
    {
        ReadOnlyMemory<byte> answer = written.Detach();
        _used += answer.Length;
        return answer;
    }
}
