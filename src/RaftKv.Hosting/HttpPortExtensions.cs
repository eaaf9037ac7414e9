using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using RaftKv.Hosting.HttpPort;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting;

/// <summary>Lets members communicate over their web application's port.</summary>
public static class HttpPortExtensions
{
    /// <summary>
    /// Makes members communicate over the application's Kestrel port instead of a separate port. Use that port in
    /// <see cref="MemberOptionsBase.Peers"/> or <see cref="RaftKvOptions.Members"/>. It can serve HTTP or HTTPS, and HTTP/1.1 or HTTP/2.
    /// </summary>
    /// <param name="builder">The store.</param>
    /// <remarks>
    /// It requires <see cref="MemberOptionsBase.SharedSecret"/> or certificates, which authenticate the members and encrypt their traffic. Requests
    /// to <c>/raftkv-peer</c> are handled before the application's middleware. The member is unreachable while the thread pool is blocked, and until
    /// Kestrel is listening. Therefore, startup code must not wait for a write or a linearizable read.
    /// </remarks>
    public static RaftKvBuilder UseHttpPort(this RaftKvBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        HttpPortRegistration.Add(
            builder.Services.AddOptions<RaftKvOptions>(builder.Key ?? Options.DefaultName), static options => options,
            static (options, connections) => options.Connections = connections, provider => new StoreMember(builder.GetStore(provider)));
        return builder;
    }
}
