using System.ComponentModel.DataAnnotations;

namespace RaftKv.Hosting.Tests.LiveSettings;

internal sealed class AppOptions
{
    public string? Name { get; set; }

    public Dictionary<string, TenantOptions> Tenants { get; } = [];

    public Dictionary<string, int> Quotas { get; } = [];

    public bool IsValid() => Tenants.Values.All(static tenant => tenant is { Plan: not null, Region: not null, Seats: > 0, Limit: >= 0 })
        && Quotas.Values.All(static quota => quota >= 0);
}

internal sealed class TenantOptions
{
    public string? Plan { get; set; }

    public string? Region { get; set; }

    public int Seats { get; set; }

    public int Limit { get; set; }
}

internal sealed class SmtpOptions
{
    [Required]
    public string? Host { get; set; }

    [Range(1, 65535)]
    public int Port { get; set; } = 25;

    public string? User { get; set; }
}

internal sealed class PoolOptions
{
    public int Min { get; set; }

    public int Max { get; set; } = 10;
}
