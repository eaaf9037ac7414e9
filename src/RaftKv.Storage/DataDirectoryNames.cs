namespace RaftKv;

/// <summary>The names in a member's data directory that several projects need (docs/format.md).</summary>
internal static class DataDirectoryNames
{
    public const string LockFile = "LOCK";
    public const string GitIgnoreFile = ".gitignore";
    public const string LogFolder = "wal";
    public const string StoreFolder = "store";
    public const string GroupsFolder = "groups";

    /// <summary>The folder that some file systems create in their root. A directory that holds nothing else counts as empty.</summary>
    public const string LostAndFoundFolder = "lost+found";

    /// <summary>A marker file that prevents a member from starting in a directory whose restore is incomplete.</summary>
    public const string IncompleteRestoreMarker = "founding";
}
