using System.Diagnostics;

namespace RaftKv.Load.Clusters;

/// <summary>This program once more, in a process of its own: to be killed, or to have its memory for itself.</summary>
internal static class ChildProcess
{
    public static ProcessStartInfo StartInfo(string[] arguments) => new(
        Environment.ProcessPath!,
        Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet" ? [typeof(ChildProcess).Assembly.Location, .. arguments] : arguments);

    /// <summary>Starts one whose input and output are the caller's to write and read.</summary>
    public static Process Start(params string[] arguments) => Start(arguments, []);

    /// <summary>Starts one with additional environment variables.</summary>
    public static Process Start(string[] arguments, KeyValuePair<string, string>[] variables)
    {
        ProcessStartInfo start = StartInfo(arguments);
        foreach (string name in ClientRuntime.Variables.Keys)
            start.Environment.Remove(name);
        foreach ((string name, string value) in variables)
            start.Environment[name] = value;
        start.RedirectStandardInput = start.RedirectStandardOutput = true;
        return Process.Start(start)!;
    }

    /// <summary>Kills processes together, and waits until they have exited.</summary>
    public static void Kill(IReadOnlyList<Process> processes)
    {
        foreach (Process process in processes)
            process.Kill();
        foreach (Process process in processes)
        {
            process.WaitForExit();
            process.Dispose();
        }
    }

    /// <summary>Runs any program to its end, and returns what it printed.</summary>
    public static string Output(params string[] command)
    {
        using Process process = Process.Start(new ProcessStartInfo(command[0], command[1..]) { RedirectStandardOutput = true })!;
        string output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? output : throw new IOException($"{string.Join(' ', command)} ended with code {process.ExitCode}: {output}");
    }
}
