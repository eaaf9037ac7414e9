using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>Runs <c>raftkv</c> once, and pauses it after each write, to copy what a kill at that moment would leave.</summary>
internal static partial class WriteStepper
{
    private const int ContinueSignal = 18;
    private const string Writes = "/^(pwrite|rename|link|unlink|mkdir|rmdir|creat$|ftruncate|fallocate|fsync)";

    /// <summary>Returns each state of a folder, from the first change to the last.</summary>
    public static async Task<List<FolderImage>> RecordAsync(string folder, string[] arguments, int exitCode = 0)
    {
        ProcessStartInfo start = new(await Strace.RequireAsync(),
        [
            "-f", "-qq", "-o", "/dev/stderr", "-e", $"trace=execve,{Writes}", "-e", $"inject={Writes}:signal=STOP",
            .. ServerRun.Own[..^1], .. arguments,
        ])
        { RedirectStandardError = true, RedirectStandardOutput = true };
        // The test must be able to read the files that the paused command has open.
        start.Environment["DOTNET_SYSTEM_IO_DISABLEFILELOCKING"] = "1";
        List<FolderImage> images = [new FolderImage(folder)];
        using Process process = Process.Start(start)!;
        using CancellationTokenSource deadline = new(Until.WaitLimit, TimeProvider.System);
        try
        {
            string mainThread = (await process.StandardError.ReadLineAsync(deadline.Token))!.Split(' ')[0];
            while (await process.StandardError.ReadLineAsync(deadline.Token) is { } line)
            {
                if (line.Split(' ')[0] != mainThread || !line.EndsWith("stopped by SIGSTOP ---", StringComparison.Ordinal))
                    continue;
                if (new FolderImage(folder) is var image && !image.IsSameAs(images[^1]))
                    images.Add(image);
                Assert.Equal(0, Signal(int.Parse(mainThread, CultureInfo.InvariantCulture), ContinueSignal));
            }
            await process.WaitForExitAsync(deadline.Token);
        }
        finally
        {
            process.Kill(entireProcessTree: true);
        }
        Assert.Equal(exitCode, process.ExitCode);
        return images[1..];
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Signal(int process, int signal);
}
