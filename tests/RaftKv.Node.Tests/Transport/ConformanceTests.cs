using RaftKv.Node.Tests.Support;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="TransportConformance"/>, on TCP, plain and by TLS.</summary>
public sealed class ConformanceTests
{
    public static TheoryData<string> Cases => [.. TransportConformance.Names];

    [Theory]
    [MemberData(nameof(Cases))]
    public Task Plain_TCP_passes_the_conformance_cases(string name) => TransportConformance.RunAsync(name, new TcpHarness(secure: false));

    [Long]
    [Theory]
    [MemberData(nameof(Cases))]
    public Task TLS_passes_the_conformance_cases(string name) => TransportConformance.RunAsync(name, new TcpHarness(secure: true));
}
