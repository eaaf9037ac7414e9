namespace RaftKv.Storage.Wal;

/// <summary>The storage behind a <see cref="WriteAheadLog"/>. That class has the same members and documents them.</summary>
internal interface ILogBackend : IDisposable
{
    WalRecoveryReport Recovery { get; }

    long Identity { get; }

    IReadOnlyList<long> Groups { get; }

    bool HasRoom { get; }

    bool IsLowOnSpace { get; }

    void Append(WalBatch batch);

    long FirstIndex(long group);

    long LastIndex(long group);

    long Tag(long group, long index);

    IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long group);

    ReadOnlyMemory<byte> State(long group);

    int Read(long group, long first, long last, long maxBytes, List<WalEntry> into);

    void Release(long group, long throughIndex);

    void RetryReserveSpace();

    IReadOnlyList<string> CopyDamagedSegments();

    IReadOnlyList<string> DeleteDamagedSegments();

    bool CanErase { get; }

    void BeginErasure();

    bool TryFinishErasure();
}
