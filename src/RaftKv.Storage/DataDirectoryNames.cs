namespace RaftKv;

/// <summary>The names in a member's data directory that several projects need (docs/format.md).</summary>
internal static class DataDirectoryNames
{
    public const string Lock = "LOCK";
    public const string Log = "wal";
    public const string Store = "store";

    /// <summary>A marker file that prevents a member from starting in a directory whose restore is incomplete.</summary>
    public const string IncompleteRestoreMarker = "founding";
}
