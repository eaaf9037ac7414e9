using System.Reflection;

namespace RaftKv.Hosting;

/// <summary>Detects that <c>dotnet build</c>, Swashbuckle or NSwag runs the application only to write its OpenAPI document.</summary>
/// <remarks>
/// The tool starts the whole host with the application's configuration. ASP.NET Core documents the entry assembly's name as the way to detect it.
/// </remarks>
internal static class DocumentGenerationDetector
{
    public static bool IsGenerating { get; } =
        Assembly.GetEntryAssembly()?.GetName().Name is "GetDocument.Insider" or "dotnet-swagger" or "NSwag.AspNetCore.Launcher";
}
