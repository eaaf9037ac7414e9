namespace RaftKv.EtcdFiles.Log;

/// <summary>The type of a log record.</summary>
internal enum EtcdWalRecordKind
{
    Metadata = 1,
    Entry = 2,
    State = 3,
    Checksum = 4,
    Snapshot = 5,
}
