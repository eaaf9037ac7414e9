using System.Diagnostics;

namespace RaftKv.Tests.Support;

/// <summary>A file system in memory of a given size, mounted for one test. Only the administrator of a Linux machine may do that.</summary>
internal sealed class SmallFileSystem : IDisposable
{
    private readonly TemporaryFolder _folder;

    public SmallFileSystem(int megabytes)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "Only root on Linux can mount a small file system.");
        _folder = new TemporaryFolder();
        string refusal = Run("mount", "-t", "tmpfs", "-o", $"size={megabytes}m", "tmpfs", Path);
        if (refusal.Length > 0)
            _folder.Dispose();
        Assert.SkipWhen(refusal.Length > 0, $"This system lets nobody mount a file system: {refusal}");
    }

    public string Path => _folder.Path;

    /// <summary>Lets nobody write to it any more.</summary>
    public void Protect() => Assert.Equal("", Run("mount", "-o", "remount,ro", Path));

    public void Dispose()
    {
        Assert.Equal("", Run("umount", Path));
        _folder.Dispose();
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
