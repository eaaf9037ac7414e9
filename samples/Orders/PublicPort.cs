using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;

namespace RaftKv.Samples.Orders;

/// <summary>A port for other machines, as in a pod. It serves the shop and the probes; the console stays on loopback.</summary>
internal sealed class PublicPort(int port, string[] localNames)
{
    private static readonly string[] Paths = ["/", "/shop.js", "/shop", "/orders", "/orders/changes", "/invoices/changes", "/ready", "/live"];

    /// <summary>Listens on the port in the setting <c>PublicPort</c>. Returns null if that is not set.</summary>
    public static PublicPort? Listen(WebApplicationBuilder builder)
    {
        if (builder.Configuration.GetValue<int?>("PublicPort") is not { } port)
            return null;
        PublicPort open = new(port, builder.Configuration["AllowedHosts"]!.Split(';'));
        // Customers and probes may use any host name, so the name is checked only for the other paths.
        builder.Configuration["AllowedHosts"] = "*";
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenAnyIP(port));
        return open;
    }

    public void Guard(WebApplication app) => app.Use((context, next) => Admits(context) ? next(context) : Results.NotFound().ExecuteAsync(context));

    private bool Admits(HttpContext context) =>
        Paths.Contains(context.Request.Path.Value) || (context.Connection.LocalPort != port && localNames.Contains(context.Request.Host.Host));
}
