using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Settings;

namespace RaftKv.Hosting.Health;

/// <summary>Whether all live settings of a store apply on this replica. The reasons are only in the log, because health is often public.</summary>
internal sealed class SettingsHealthCheck(SettingsProblemReporter[] reporters, string[] confidentialPrefixes) : IHealthCheck
{
    private const int ListedProblemsMax = 10;

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        string[] problems =
        [
            .. reporters.SelectMany(static reporter => reporter.InvalidOptions).Distinct()
                .Select(static options => $"The options {options} are invalid."),
            .. reporters.SelectMany(static reporter => reporter.RefusedKeys).Select(DescribeRefusal),
        ];
        string rest = problems.Length > ListedProblemsMax ? $" There are {problems.Length} problems in total." : "";
        return Task.FromResult(problems.Length == 0
            ? HealthCheckResult.Healthy()
            : new HealthCheckResult(
                context.Registration.FailureStatus, $"{string.Join(' ', problems.Take(ListedProblemsMax))}{rest} The log has the reasons."));
    }

    private string DescribeRefusal(string key) => confidentialPrefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal))
        ? "A confidential setting is refused."
        : $"The setting {key} is refused.";
}
