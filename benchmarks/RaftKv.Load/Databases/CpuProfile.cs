using System.Diagnostics;

namespace RaftKv.Load.Databases;

/// <summary>Samples processes with Linux's perf until it is disposed of, and then writes their CPU time by thread, library and function.</summary>
internal sealed class CpuProfile(string path, IEnumerable<int> processIds) : IDisposable
{
    private static readonly string[] Groupings = ["comm", "dso", "symbol"];

    // perf records until its command exits, which cat does when its input is closed.
    private readonly Process _perf = Process.Start(new ProcessStartInfo(
        "perf", ["record", "-q", "-N", "-g", "-e", "cpu-clock", "-F", "499", "-o", $"{path}.data", "-p", string.Join(',', processIds), "--", "cat"])
    {
        RedirectStandardInput = true,
    })!;

    /// <summary>The environment in which .NET publishes the names of compiled methods.</summary>
    public static KeyValuePair<string, string>[] Variables { get; } = [new("DOTNET_PerfMapEnabled", "3"), new("DOTNET_EnableWriteXorExecute", "0")];

    public void Dispose()
    {
        _perf.StandardInput.Close();
        _perf.WaitForExit();
        _perf.Dispose();
        File.WriteAllLines($"{path}.txt", Groupings.SelectMany(grouping => ChildProcess
            .Output("perf", "report", "-q", "-i", $"{path}.data", "--stdio", "--no-children", "-g", "none", "--percent-limit", "0.3", "-s", grouping)
            .Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Prepend($"# By {grouping}")));
    }
}
