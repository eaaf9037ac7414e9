using System.Diagnostics;
using System.Text;

namespace RaftKv.Tests.Support;

/// <summary>Programs that are installed, or not.</summary>
internal static class Programs
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(5);

    public static string? Find(string name) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Select(folder => Path.Combine(folder, name)).FirstOrDefault(File.Exists);

    /// <summary>Finds a program; leaves the test out where it is not installed.</summary>
    public static string Require(string name)
    {
        string? path = Find(name);
        Assert.SkipWhen(path is null, $"{name} is not installed.");
        return path!;
    }

    /// <summary>Starts a program that runs until it is killed, and keeps what it says.</summary>
    public static Process Launch(ProcessStartInfo start, TextWriter log)
    {
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        Process process = new() { StartInfo = start };
        process.OutputDataReceived += (_, line) => log.WriteLine(line.Data);
        process.ErrorDataReceived += (_, line) => log.WriteLine(line.Data);
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }

    /// <summary>Runs a program to its end; leaves the test out where it is not installed.</summary>
    public static Task<(int ExitCode, string Output)> RunAsync(string name, string input, params string[] arguments) =>
        RunAsync(new ProcessStartInfo(Require(name)), arguments, input);

    /// <summary>Runs a program that does not end until it has written so many lines.</summary>
    public static async Task<string> ReadLinesAsync(ProcessStartInfo start, string[] arguments, int count)
    {
        foreach (string argument in arguments)
            start.ArgumentList.Add(argument);
        start.RedirectStandardOutput = true;
        using Process process = Process.Start(start)!;
        StringBuilder output = new();
        try
        {
            for (int i = 0; i < count && await process.StandardOutput.ReadLineAsync().WaitAsync(WaitLimit) is { } line; i++)
                output.Append(line).Append('\n');
        }
        finally
        {
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync();
        }
        return output.ToString();
    }

    public static async Task<(int ExitCode, string Output)> RunAsync(ProcessStartInfo start, string[] arguments, string input = "")
    {
        foreach (string argument in arguments)
            start.ArgumentList.Add(argument);
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        using Process process = Process.Start(start)!;
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        try
        {
            await process.WaitForExitAsync().WaitAsync(WaitLimit);
        }
        catch (TimeoutException)
        {
            process.Kill(entireProcessTree: true);
            throw;
        }
        return (process.ExitCode, await output + await errors);
    }
}
