using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Health;

/// <summary>Registers the liveness, readiness and quorum checks that every member has.</summary>
internal static class MemberHealthChecks
{
    public static IHealthChecksBuilder Add(
        IHealthChecksBuilder checks, string prefix, Func<IServiceProvider, IHostedMember> getMember,
        Func<IServiceProvider, IHealthCheck> createReadinessCheck) => checks
        .Add(new HealthCheckRegistration($"{prefix}-live", provider => new LivenessHealthCheck(getMember(provider)), null, ["live"]))
        .Add(new HealthCheckRegistration($"{prefix}-ready", createReadinessCheck, null, ["ready"]))
        .Add(new HealthCheckRegistration(
            $"{prefix}-quorum", provider => new QuorumHealthCheck(getMember(provider)), HealthStatus.Degraded, ["quorum"]));
}
