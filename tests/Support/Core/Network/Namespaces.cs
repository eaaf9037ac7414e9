using System.ComponentModel;
using System.Diagnostics;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Tests.Network;

/// <summary>
/// Linux namespaces for network, mounts, host name and processes. They have no name on the machine. Their first process waits for the end of its
/// input, so they and all that runs in them end with the test, however that ends.
/// </summary>
internal sealed partial class Namespaces : IDisposable
{
    private const int NewNetwork = 0x40000000;
    private const int InternetV6 = 10;
    private const int StreamClosedOnExec = 1 | 0x80000;

    private readonly Process _unshare;

    private Namespaces(Process unshare) => (_unshare, ProcessId) = (unshare, ChildOf(unshare.Id)!.Value);

    /// <summary>Their first process, by the number it has on the machine.</summary>
    public int ProcessId { get; }

    /// <summary>Makes them; skips the test where that is not allowed.</summary>
    public static Namespaces Create()
    {
        Process unshare = Process.Start(Redirected(new ProcessStartInfo(
            Require("unshare"), ["--net", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", "echo; exec cat"])))!;
        if (unshare.StandardOutput.ReadLine() is not null)
            return new Namespaces(unshare);
        using (unshare)
            throw Xunit.Sdk.SkipException.ForSkip($"This system lets nobody make namespaces: {unshare.StandardError.ReadToEnd().Trim()}");
    }

    /// <summary>Finds a program; skips the test where it is not installed.</summary>
    public static string Require(string name)
    {
        string[] folders = [.. (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator), "/usr/sbin", "/sbin"];
        string? path = folders.Select(folder => Path.Combine(folder, name)).FirstOrDefault(File.Exists);
        Assert.SkipWhen(path is null, $"{name} is not installed.");
        return path!;
    }

    /// <summary>The process that another one has started; null while there is none.</summary>
    public static int? ChildOf(int process)
    {
        try
        {
            return int.TryParse(File.ReadAllText($"/proc/{process}/task/{process}/children").Split(' ')[0], out int child) ? child : null;
        }
        catch (IOException)
        {
            // It has ended.
            return null;
        }
    }

    /// <summary>How a program is started inside, with the arguments, variables and folder that were meant for it.</summary>
    public ProcessStartInfo Enter(ProcessStartInfo program)
    {
        string folder = program.WorkingDirectory.Length > 0 ? program.WorkingDirectory : Environment.CurrentDirectory;
        ProcessStartInfo start = new(
            Require("nsenter"),
            [$"--target={ProcessId}", "--net", "--mount", "--uts", "--pid", $"--wd={folder}", "--", program.FileName, .. program.ArgumentList]);
        start.Environment.Clear();
        foreach ((string name, string? value) in program.Environment)
            start.Environment[name] = value;
        // All addresses of a name, not its first alone.
        start.Environment["RESOLV_MULTI"] = "on";
        // The runtime names files in /tmp after its process, whose number is the same on every host.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        return Redirected(start);
    }

    /// <summary>Runs lines of the shell inside, up to the first that fails; returns what it said then, else null.</summary>
    public string? TryRun(string script)
    {
        ProcessStartInfo shell = new("sh", ["-ec", script]);
        shell.Environment["PATH"] += ":/usr/sbin:/sbin";
        using Process process = Process.Start(Enter(shell))!;
        string errors = process.StandardError.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? null : $"{errors.Trim()} (exit code {process.ExitCode} of: {script})";
    }

    /// <summary>Runs lines of the shell inside, which must succeed.</summary>
    public void Run(string script)
    {
        if (TryRun(script) is { } failure)
            Assert.Fail(failure);
    }

    /// <summary>A TCP socket for both families that belongs to this network, for use by the test itself.</summary>
    public Socket OpenSocket()
    {
        using SafeFileHandle network = File.OpenHandle($"/proc/{ProcessId}/ns/net");
        (int descriptor, int error) = (-1, 0);
        // A thread enters for good, and passes that on to threads it starts: so this one does nothing else.
        Thread thread = new(() =>
        {
            if (SetNamespace((int)network.DangerousGetHandle(), NewNetwork) == 0)
                descriptor = NewSocket(InternetV6, StreamClosedOnExec, 0);
            error = Marshal.GetLastPInvokeError();
        });
        thread.Start();
        thread.Join();
        return descriptor < 0 ? throw new Win32Exception(error) : new Socket(new SafeSocketHandle(descriptor, ownsHandle: true)) { DualMode = true };
    }

    public void Dispose()
    {
        _unshare.StandardInput.Close();
        _unshare.WaitForExit();
        _unshare.Dispose();
    }

    private static ProcessStartInfo Redirected(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        return start;
    }

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    private static partial int SetNamespace(int descriptor, int kind);

    [LibraryImport("libc", EntryPoint = "socket", SetLastError = true)]
    private static partial int NewSocket(int family, int kind, int protocol);
}
