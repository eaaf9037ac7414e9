namespace RaftKv.Storage.Disk;

/// <summary>A simulated directory whose disk also has the other directories that a member's settings name by path.</summary>
internal interface IMountingDirectory : IStorageDirectory
{
    /// <summary>Opens the directory with a path. Returns null if the path belongs to the real file system.</summary>
    IStorageDirectory? OpenMounted(string path);
}
