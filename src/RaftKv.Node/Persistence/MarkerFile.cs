using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Persistence;

/// <summary>Empty files that record a fact by their existence. Earlier releases ignore them.</summary>
internal static class MarkerFile
{
    /// <summary>Durably creates the file, unless it exists.</summary>
    public static void Create(IStorageDirectory directory, string name)
    {
        if (directory.Exists(name))
            return;
        // Flush first, because a crash could otherwise keep the marker and lose the folder that it describes.
        directory.Flush();
        directory.Create(name).Dispose();
        directory.Flush();
    }

    /// <summary>Durably deletes the file, if it exists.</summary>
    public static void Delete(IStorageDirectory directory, string name)
    {
        if (!directory.Exists(name))
            return;
        directory.Delete(name);
        directory.Flush();
    }

    /// <summary>As <see cref="Create"/>, but leaves the file to the next start if the disk is full, because a member must start there too.</summary>
    public static bool TryCreate(IStorageDirectory directory, string name)
    {
        try
        {
            Create(directory, name);
            return true;
        }
        catch (StorageFullException)
        {
            return false;
        }
    }
}
