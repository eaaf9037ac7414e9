namespace RaftKv.Storage.Disk;

/// <summary>Tells files and directories apart, whichever paths lead to them.</summary>
internal static class FileIdentity
{
    /// <summary>Returns a number that stays the same while a file or directory is open, and that almost every other one lacks.</summary>
    /// <returns>Null if the path cannot be examined, and always on Windows.</returns>
    public static int? Find(string path) => !OperatingSystem.IsWindows() && LibC.GetFileKey(path) is not -1 and var key ? key : null;
}
