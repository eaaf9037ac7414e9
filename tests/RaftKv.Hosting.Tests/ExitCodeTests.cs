using System.Diagnostics;

namespace RaftKv.Hosting.Tests;

/// <summary>The exit code of tests/RaftKv.FailingApp.</summary>
[Long]
public sealed class ExitCodeTests
{
    private static readonly string Application = Path.Combine(AppContext.BaseDirectory, "FailingApp", "RaftKv.FailingApp.dll");

    [Theory]
    [InlineData("job")]
    [InlineData("Apply")]
    [InlineData(null)]
    public async Task The_exit_code_is_nonzero_exactly_after_a_failure(string? failure)
    {
        using TemporaryFolder folder = new();

        (int exitCode, string output) = await Programs.RunAsync(
            new ProcessStartInfo("dotnet") { WorkingDirectory = folder.Path }, [Application, "--Directory=data", $"--Failure={failure}"]);

        Assert.Contains(failure is null ? "shutting down" : $"The {failure} has failed.", output, StringComparison.Ordinal);
        Assert.True(failure is null ? exitCode == 0 : exitCode != 0, $"Exit code {exitCode}:\n{output}");
    }
}
