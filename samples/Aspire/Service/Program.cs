using Microsoft.Extensions.Diagnostics.HealthChecks;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using RaftKv;
using RaftKv.Hosting;

WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.AddRaftKv();
builder.Services.AddHealthChecks().AddRaftKv();
builder.Services.AddOpenTelemetry()
    .WithLogging()
    .WithMetrics(metrics => metrics.AddAspNetCoreInstrumentation().AddRaftKv())
    .WithTracing(traces => traces.AddAspNetCoreInstrumentation(web => web.Filter = IsNotHealthCheck).AddRaftKv())
    .UseOtlpExporter();
WebApplication app = builder.Build();

app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") }).ShortCircuit();
app.MapHealthChecks("/health/quorum", new()
{
    Predicate = check => check.Tags.Contains("quorum"),
    // Aspire reads only the status code, which is 200 for a degraded check by default.
    ResultStatusCodes = { [HealthStatus.Degraded] = StatusCodes.Status503ServiceUnavailable },
}).ShortCircuit();
app.MapPut("/{key}/{value}", async (string key, string value, IKeyValueStore store) => (await store.PutAsync(key, value)).Revision);
app.MapGet("/{key}", async (string key, IKeyValueStore store) =>
    await store.GetAsync(key) is { } found ? Results.Text(found.ValueText) : Results.NotFound());
app.Run();

static bool IsNotHealthCheck(HttpContext http) => !http.Request.Path.StartsWithSegments("/health");
