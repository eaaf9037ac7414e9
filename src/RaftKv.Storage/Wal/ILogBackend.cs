namespace RaftKv.Storage.Wal;

/// <summary>The storage behind a <see cref="WriteAheadLog"/>. That class has the same members and documents them.</summary>
internal interface ILogBackend : IDisposable
{
    WalRecoveryReport RecoveryReport { get; }

    long LogIdentity { get; }

    IReadOnlyList<long> GroupIds { get; }

    bool HasDiskSpace { get; }

    bool IsNearlyOutOfRoom { get; }

    void Append(WalBatch batch);

    long FirstIndex(long groupId);

    long LastIndex(long groupId);

    long TagAt(long groupId, long index);

    IReadOnlyList<(long FirstIndex, long Tag)> TagRuns(long groupId);

    ReadOnlyMemory<byte> GetState(long groupId);

    int Read(long groupId, long firstIndex, long lastIndex, long maxBytes, List<WalEntry> destination);

    void Release(long groupId, long throughIndex);

    void RetryReserveSpace();

    IReadOnlyList<string> CopyDamagedSegments();

    IReadOnlyList<string> DeleteDamagedSegments();

    bool CanErase { get; }

    void BeginErasure();

    bool TryFinishErasure();
}
