using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Load.Server;

namespace RaftKv.Load;

/// <summary>
/// Gives each measurement a process of its own, so that none inherits the heap of another, and one that fails or hangs costs only its figures.
/// </summary>
internal static class Runner
{
    private const string ResultsFile = "figures.json";

    private static readonly JsonSerializerOptions Json = new() { NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals };

    /// <summary>Runs all that is named. The exit code is 1 if one failed; a missed target is no failure.</summary>
    public static async Task<int> RunAsync(LoadOptions options, string[] arguments)
    {
        Manual? manual = options.Writes ? new Manual() : null;
        using CancellationTokenSource stop = new();
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        string root = Directory.CreateDirectory(Path.Combine(options.Directory, $"raftkv-load-{Path.GetRandomFileName()}")).FullName;
        string method = Method(options, root);
        Console.WriteLine(method);
        List<Figure> all = [];
        try
        {
            foreach (string name in options.Names.TakeWhile(_ => !stop.IsCancellationRequested))
            {
                long start = Stopwatch.GetTimestamp();
                Figure[] figures = await RunApartAsync(arguments, Path.Combine(root, name), Patience(options, name), stop.Token);
                Console.WriteLine($"\n{name}, {Stopwatch.GetElapsedTime(start).TotalSeconds:0} s");
                Array.ForEach(figures, figure => Console.WriteLine(figure.Line()));
                all.AddRange(figures);
                if (manual is not null)
                    Write(manual, name, figures, method);
            }
        }
        finally
        {
            Directory.Delete(root, recursive: true);
        }
        int failures = all.Count(figure => figure.IsFailure);
        Console.WriteLine($"\nTargets met: {all.Count(figure => figure.Passes == true)}, missed: {all.Count(figure => figure.Passes == false)}. "
            + $"Failures: {failures}.");
        return failures == 0 ? 0 : 1;

        void Stop(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stop.Cancel();
        }
    }

    /// <summary>What the process of one measurement does.</summary>
    public static async Task<int> MeasureAsync(LoadOptions options, string name, string folder)
    {
        IReadOnlyList<Figure> figures;
        try
        {
            figures = await Measurements.Named(name).RunAsync(options, Directory.CreateDirectory(Path.Combine(folder, "data")).FullName);
        }
        catch (Exception e)
        {
            Console.Error.WriteLine(e);
            figures = [Figure.Failure(name, e.Message)];
        }
        File.WriteAllText(Path.Combine(folder, ResultsFile), JsonSerializer.Serialize(figures, Json));
        return 0;
    }

    private static async Task<Figure[]> RunApartAsync(string[] arguments, string folder, TimeSpan timeout, CancellationToken stop)
    {
        string name = Directory.CreateDirectory(folder).Name;
        ProcessStartInfo start = ChildProcess.StartInfo([.. arguments, "--task", folder]);
        foreach ((string variable, string value) in ClientRuntime.Variables.Where(_ => Measurements.Named(name).IsOnlyClient))
            start.Environment[variable] = value;
        using Process process = Process.Start(start)!;
        try
        {
            await process.WaitForExitAsync(stop).WaitAsync(timeout, stop);
            return process.ExitCode == 0
                ? JsonSerializer.Deserialize<Figure[]>(File.ReadAllText(Path.Combine(folder, ResultsFile)), Json)!
                : [Figure.Failure(name, $"its process ended with code {process.ExitCode}")];
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync(CancellationToken.None);
            return [Figure.Failure(name, e is TimeoutException ? $"not done within {timeout}" : "interrupted")];
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    // Several times what a measurement takes. The others take as long as their sizes make them, and can be interrupted.
    private static TimeSpan Patience(LoadOptions options, string name) => Measurements.Usual.Contains(name)
        ? TimeSpan.FromSeconds(600 + (20 * (options.WarmUpSeconds + options.Seconds) * options.Runs * (options.Rates?.Length ?? 1)))
        : Timeout.InfiniteTimeSpan;

    private static void Write(Manual manual, string name, Figure[] figures, string method)
    {
        manual.WriteFigures(figures);
        if (Measurements.Usual.Contains(name) && !figures.All(figure => figure.IsFailure))
            manual.WriteMethod(method);
    }

    private static string Method(LoadOptions options, string directory) =>
        $"{Environment.ProcessorCount} processors, {RuntimeInformation.OSDescription}, {new DriveInfo(directory).DriveFormat}, "
        + $"{RuntimeInformation.FrameworkDescription}; {(options.RaftKv.IsNative ? "native raftkv" : "raftkv, not native")}, "
        + $"{options.Etcd?.Version() ?? "no etcd"}. "
        + $"{options.Runs} runs of {options.Seconds} s, or {options.SecondsOr(Steady.UsualSeconds)} s under a steady load.";
}
