using System.Diagnostics;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Tests.Support;

/// <summary>A file system of a given size, mounted for one test. Only the administrator of a Linux machine may do that.</summary>
internal sealed class SmallFileSystem : IDisposable
{
    private const string MakeXfs = "/sbin/mkfs.xfs";

    private readonly TemporaryFolder _folder;

    /// <param name="megabytes">The size. XFS needs at least 300.</param>
    /// <param name="isXfs">Whether to use XFS with reflinks in a sparse image file. Otherwise the file system is in memory.</param>
    public SmallFileSystem(int megabytes, bool isXfs = false)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "Only root on Linux can mount a small file system.");
        Assert.SkipWhen(isXfs && !File.Exists(MakeXfs), "xfsprogs is not installed.");
        _folder = new TemporaryFolder();
        string refusal = isXfs ? MountXfs(megabytes) : Run("mount", "-t", "tmpfs", "-o", $"size={megabytes}m", "tmpfs", Path);
        if (refusal.Length > 0)
            _folder.Dispose();
        Assert.SkipWhen(refusal.Length > 0, $"This system lets nobody mount a file system: {refusal}");
    }

    public string Path => _folder.Path;

    /// <summary>Lets nobody write to it any more.</summary>
    public void Protect() => Assert.Equal("", Run("mount", "-o", "remount,ro", Path));

    /// <summary>Copies a folder so that both share their blocks.</summary>
    public static void Reflink(string from, string to) => Assert.Equal("", Run("cp", "-a", "--reflink=always", from, to));

    /// <summary>Takes all free blocks, in ever smaller steps. Returns the file that holds them.</summary>
    public string Fill()
    {
        using IStorageDirectory directory = OsDirectory.Open(Path);
        using IStorageFile file = directory.Create("filler");
        for (long stepBytes = 1L << 28; stepBytes >= 4096;)
        {
            if (Record.Exception(() => file.SetLength(file.Length + stepBytes)) is { } refusal)
            {
                Assert.IsType<StorageFullException>(refusal);
                stepBytes /= 2;
            }
        }
        return System.IO.Path.Combine(Path, "filler");
    }

    public void Dispose()
    {
        Assert.Equal("", Run("umount", Path));
        _folder.Dispose();
    }

    // The image lies under the mount point, so it is deleted with the folder.
    private string MountXfs(int megabytes)
    {
        string image = System.IO.Path.Combine(Path, "image");
        using (FileStream file = File.Create(image))
            file.SetLength((long)megabytes << 20);
        Assert.Equal("", Run(MakeXfs, "-q", "-m", "reflink=1", image));
        return Run("mount", "-o", "loop", image, Path);
    }

    // What it said when it failed.
    private static string Run(string program, params string[] arguments)
    {
        using Process process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardError = true })!;
        string errors = process.StandardError.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? "" : $"{program} ended with {process.ExitCode}. {errors}";
    }
}
