using System.Diagnostics;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftKv.MutantDraw;

/// <summary>
/// Switches on one mutant of a project at a time, and runs the tests that reach it, fastest first, until one fails. A mutant can hang or end the
/// process, so all progress is kept in files, and the next process continues from there.
/// </summary>
internal sealed class Trial(string project)
{
    private const string Results = Draw.Folder + "/results.tsv";
    private const int None = -1;
    private const int Unusable = 2;
    private const int MustRestart = 3;

    private readonly string[] _mutants = File.ReadAllLines(Draw.List);
    private bool[] _reached = [];
    private volatile int _active = None;

    /// <summary>Returns the exit code: 0 when all mutants have a result, and 2 if a test fails without a mutant.</summary>
    public int Run()
    {
        _reached = new bool[_mutants.Length];
        AppContext.SetData("MutantSwitch", (Func<int, bool>)IsOn);
        Dictionary<string, TestCase> tests = TestCase.Load(project).ToDictionary(test => test.Name);
        if (Measure(tests.Values) is not { } baselines)
            return Unusable;

        HashSet<int> done = Resume();
        foreach ((int id, string mutant) in _mutants.Index())
        {
            if (done.Contains(id) || !mutant.StartsWith($"src/{project}/", StringComparison.Ordinal))
                continue;
            File.AppendAllText(Results, $"{id}\t{mutant}\t");
            _active = id;
            Baseline[] covering = Array.FindAll(baselines, baseline => baseline.Mutants.Contains(id));
            (string? test, Exception? failure) = covering
                .Select(baseline => (baseline.Test, Failure: Execute(tests[baseline.Test], seconds: 5 + (10 * baseline.Seconds))))
                .FirstOrDefault(outcome => outcome.Failure is not null);
            string result = failure is TimeoutException ? "timeout" : failure is not null ? "killed" : covering.Length > 0 ? "survived" : "uncovered";
            File.AppendAllText(Results, $"{result}\t{test}\n");

            // A test that is still running, or a type that failed to initialize, would be blamed on the following mutants.
            if (failure is TimeoutException or { InnerException: TypeInitializationException })
                return MustRestart;
        }

        return 0;
    }

    private bool IsOn(int id)
    {
        _reached[id] = true;
        if (id != _active)
            return false;
        RuntimeHelpers.EnsureSufficientExecutionStack();
        return true;
    }

    private static HashSet<int> Resume()
    {
        if (!File.Exists(Results))
            return [];
        if (File.ReadAllText(Results).EndsWith('\t'))
            File.AppendAllText(Results, "crashed\t\n");
        return [.. File.ReadLines(Results).Select(line => int.Parse(line.Split('\t')[0], CultureInfo.InvariantCulture))];
    }

    // Runs the tests without a mutant, unless an earlier process has done so. Returns null if one fails.
    private Baseline[]? Measure(IEnumerable<TestCase> tests)
    {
        string path = $"{Draw.Folder}/{project}.json";
        Baseline[] known = File.Exists(path) ? JsonSerializer.Deserialize<Baseline[]>(File.ReadAllText(path))! : [];
        List<Baseline> baselines = [.. known];
        foreach (TestCase test in tests.ExceptBy(known.Select(baseline => baseline.Test), test => test.Name))
        {
            Array.Clear(_reached);
            Stopwatch time = Stopwatch.StartNew();
            if (Execute(test, seconds: 600) is { } failure)
            {
                if (failure.GetBaseException().GetType().Name == "SkipException")
                    continue;
                Console.Error.WriteLine($"{test.Name} fails without a mutant: {failure}");
                return null;
            }

            baselines.Add(new Baseline(test.Name, time.Elapsed.TotalSeconds, [.. Enumerable.Range(0, _reached.Length).Where(id => _reached[id])]));
        }

        File.WriteAllText(path, JsonSerializer.Serialize(baselines));
        return [.. baselines.OrderBy(baseline => baseline.Seconds)];
    }

    private static Exception? Execute(TestCase test, double seconds)
    {
        Task run = Task.Factory.StartNew(test.Run, TaskCreationOptions.LongRunning);
        return Task.WaitAny([run], TimeSpan.FromSeconds(seconds)) < 0 ? new TimeoutException() : run.Exception?.InnerException;
    }

    private sealed record Baseline(string Test, double Seconds, int[] Mutants);
}
