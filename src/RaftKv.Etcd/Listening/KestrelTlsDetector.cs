using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace RaftKv.Etcd.Listening;

/// <summary>Inspects what the application's <see cref="KestrelServerOptions.ConfigureEndpointDefaults"/> has done to an endpoint.</summary>
internal static class KestrelTlsDetector
{
    /// <summary>Whether <c>UseHttps</c> was called on the endpoint. A second call would nest two TLS handshakes.</summary>
    public static bool IsTlsEnabled(ListenOptions listenOptions)
    {
        try
        {
            return IsTls(listenOptions);
        }
        catch (MissingMemberException)
        {
            return false;       // A later Kestrel may lack the member.
        }
    }

    // Kestrel has no public API for this.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_IsTls")]
    private static extern bool IsTls(ListenOptions listenOptions);
}
