using System.Diagnostics;

namespace RaftKv.Hosting.Tests;

/// <summary>The exit code of tests/RaftKv.FailingApp.</summary>
[Long]
public sealed class ExitCodeTests
{
    private static readonly string Application = Path.Combine(AppContext.BaseDirectory, "FailingApp", "RaftKv.FailingApp.dll");

    [Theory, Slow]
    [InlineData("job")]
    [InlineData("Apply")]
    [InlineData(null)]
    public async Task The_exit_code_is_nonzero_exactly_after_a_failure_of_the_member(string? failure)
    {
        using TemporaryFolder folder = new();

        (int exitCode, string output) = await Programs.RunAsync(
            new ProcessStartInfo("dotnet") { WorkingDirectory = folder.Path }, [Application, "--environment=Development", $"--Failure={failure}"]);

        Assert.Contains(failure is null ? "shutting down" : $"The {failure} has failed.", output, StringComparison.Ordinal);
        Assert.True(failure == "Apply" ? exitCode != 0 : exitCode == 0, $"Exit code {exitCode}:\n{output}");
    }

    [Fact]
    public async Task A_refused_start_ends_the_program_with_an_error_although_its_main_method_returns_zero()
    {
        using TemporaryFolder folder = new();

        (int exitCode, string output) = await Programs.RunAsync(new ProcessStartInfo("dotnet") { WorkingDirectory = folder.Path }, [Application]);

        Assert.True(exitCode != 0, output);
        Assert.Contains("\"Voters\": 1", output, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(folder.Path));
    }
}
