IDistributedApplicationBuilder builder = DistributedApplication.CreateBuilder(args);

// Three resources instead of WithReplicas(3), so that the dashboard checks and stops each replica separately.
for (int number = 1; number <= 3; number++)
{
    builder.AddDotnetProject($"replica-{number}", "../Service/Service.csproj")
        .WithHttpEndpoint(port: 5000 + number)
        .WithEnvironment("RaftKv__Peers", "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003")
        .WithEnvironment("RaftKv__Listen", "127.0.0.1:" + (7000 + number))
        .WithEnvironment("RaftKv__DataDirectory", Path.Combine(builder.AppHostDirectory, "obj", "data", $"replica-{number}"))
        .WithHttpHealthCheck("/health/ready")
        .WithHttpHealthCheck("/health/quorum");
}

builder.Build().Run();
