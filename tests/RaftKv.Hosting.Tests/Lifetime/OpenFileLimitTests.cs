using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/reference/limits.md. eng/verify-release checks the same of the native program.</summary>
[Long]
public sealed class OpenFileLimitTests
{
    // CoreCLR has already raised the soft limit. This hook lowers it again before Main, which is how native code starts in a container.
    private const string Hook = """
        return;

        class StartupHook
        {
            public static void Initialize()
            {
                setrlimit(7, [1024, 4000]);
                AppDomain.CurrentDomain.ProcessExit += (_, _) => Console.WriteLine(System.IO.File.ReadAllText("/proc/self/limits"));
            }

            [System.Runtime.InteropServices.DllImport("libc")]
            static extern int setrlimit(int resource, ulong[] limits);
        }
        """;

    [Fact]
    public async Task The_program_raises_its_soft_limit_of_open_files_to_the_hard_limit()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The test reads the limit from /proc.");
        using TemporaryFolder folder = new();
        string hook = BankProgram.Build(Hook, folder.Path);

        string printed = await PackageFeed.RunAsync(
            "env", [$"DOTNET_STARTUP_HOOKS={hook}", "dotnet", Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"), "--version"], folder.Path);

        Assert.Matches("Max open files +4000 +4000", printed);
    }
}
