using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/getting-started.md, followed word by word in an empty folder, with packages as users get them.</summary>
[Long]
public sealed partial class GettingStartedTests
{
    private const string Mark = "--- end of step ";
    private const string Examined = "examined";
    private const string FileEnd = "END-OF-FILE";

    [Slow]
    [Fact(Timeout = 900_000)]
    public async Task Every_step_of_the_getting_started_page_prints_the_documented_output()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "The page is for a shell.");
        Programs.Require("curl");
        Programs.Require("git");
        using TemporaryFolder folder = new();
        await PackageFeed.FillAsync(folder.Path);
        List<Runbook.Step> steps = Read(UseFreePorts(await File.ReadAllTextAsync(Path.Combine(PackageFeed.Root, "docs/using/getting-started.md"))));
        Assert.Contains(steps, static step => step.Command.StartsWith("raftkv doctor", StringComparison.Ordinal));
        Assert.True(steps.Count(step => step.Printed.Length > 0) > 5, "The page shows few answers.");

        // Jobs as at a terminal; all of them end with the shell.
        StringBuilder script = new("set -m\ntrap 'kill -9 $(jobs -p) 2> /dev/null' EXIT\n");
        // The page waits for readiness without a limit, and sends each request once. A busy machine needs a limit and longer requests.
        script.Append("sleep() { (( ++waits < 300 )) || exit 0; command sleep \"$@\"; }\n");
        script.Append(CultureInfo.InvariantCulture, $"export RaftKv__RequestTimeout={TestHost.RequestTime}\n");
        // A warning (3) is no failure here, because a slow machine has slow flushes.
        string tool = Path.Combine(AppContext.BaseDirectory, Path.GetFileName(typeof(Cli.CommandLine).Assembly.Location));
        script.Append(CultureInfo.InvariantCulture, $"raftkv() {{ dotnet '{tool}' \"$@\" >&2; [[ $? == [03] ]] && echo {Examined}; }}\n");
        for (int i = 0; i < steps.Count; i++)
            script.Append(CultureInfo.InvariantCulture, $"{steps[i].Command}\necho \"\"\necho \"{Mark}{i}\"\n");
        await File.WriteAllTextAsync(Path.Combine(folder.Path, "steps.sh"), script.ToString());
        Directory.CreateDirectory(Path.Combine(folder.Path, "empty"));
        string printed = await PackageFeed.RunAsync("bash", ["../steps.sh"], Path.Combine(folder.Path, "empty"));

        string shop = Path.Combine(folder.Path, "empty", "Shop");
        await AssertOnlyStoresAreIgnoredAsync(shop);
        Assert.True(Directory.Exists(Path.Combine(shop, "data", "shop-1")), "The application has no ClusterId of its own.");
        string[] responses = StepEnd().Split(printed);
        for (int i = 0; i < steps.Count; i++)
        {
            string[] lines = i < responses.Length
                ? responses[i].Split('\n', StringSplitOptions.RemoveEmptyEntries)
                : ["nothing: the shell had ended"];
            if (steps[i].Printed.Length > 0 && !steps[i].Matches(lines))
                Assert.Fail($"$ {steps[i].Command}\nprinted\n{string.Join('\n', lines)}\n\nAll of it:\n{printed}\n{Logs(folder.Path)}");
        }
    }

    // On Windows and macOS, data and Data are one folder, and git ignores case.
    private static async Task AssertOnlyStoresAreIgnoredAsync(string project)
    {
        string[] sources = ["Data/AppDbContext.cs", "Data/Migrations/Initial.cs"];
        Directory.CreateDirectory(Path.Combine(project, "Data", "Migrations"));
        foreach (string source in sources)
            await File.WriteAllTextAsync(Path.Combine(project, source), "");
        await PackageFeed.RunAsync("git", ["init"], project);
        string visible = await PackageFeed.RunAsync(
            "git", ["-c", "core.ignoreCase=true", "ls-files", "--others", "--exclude-standard", ":(icase)data"], project);
        Assert.Equal(sources, visible.Split('\n', StringSplitOptions.RemoveEmptyEntries), StringComparer.OrdinalIgnoreCase);
    }

    // Commands as they are, and a command for each file that the page shows: its name is the last one in code marks before it.
    private static List<Runbook.Step> Read(string page)
    {
        List<Runbook.Step> steps = [];
        foreach (Match block in Block().Matches(page))
        {
            if (block.Groups["kind"].Value == "console")
            {
                steps.AddRange(Runbook.Read(block.Value));
                continue;
            }
            if (block.Groups["kind"].Value == "sh")
            {
                steps.Add(new Runbook.Step(block.Groups["text"].Value, [Examined]));
                continue;
            }
            string name = FileName().Matches(page[..block.Index])[^1].Groups[1].Value;
            steps.Add(new Runbook.Step($"cat > {name} << '{FileEnd}'\n{block.Groups["text"].Value}{FileEnd}", []));
        }
        return steps;
    }

    private static string UseFreePorts(string page)
    {
        Dictionary<string, int> free = [];
        string[] named = [.. Port().Matches(page).Select(port => port.Value).Distinct()];
        foreach ((string port, System.Net.IPEndPoint location) in named.Zip(FreePorts.Pick(named.Length)))
            free.Add(port, location.Port);
        return Port().Replace(page, port => free[port.Value].ToString(CultureInfo.InvariantCulture));
    }

    private static string Logs(string folder) => string.Join('\n', Directory.GetFiles(Path.Combine(folder, "empty", "Shop"), "*.log")
        .Select(file => $"{Path.GetFileName(file)}:\n{string.Join('\n', File.ReadLines(file).TakeLast(40))}"));

    [GeneratedRegex("```(?<kind>console|cs|json|sh)\n(?<text>.*?)```", RegexOptions.Singleline)]
    private static partial Regex Block();

    [GeneratedRegex(@"`([\w.]+\.\w+)`")]
    private static partial Regex FileName();

    [GeneratedRegex(@"\b[57]00[1-9]\b")]
    private static partial Regex Port();

    [GeneratedRegex("\n?--- end of step [0-9]+\n")]
    private static partial Regex StepEnd();
}
