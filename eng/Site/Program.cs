using RaftKv.Site;

if (args is not ([] or ["serve"]))
{
    Console.Error.WriteLine("Usage: dotnet run --project eng/Site [serve]");
    return 2;
}

try
{
    SiteBuilder site = new(SiteBuilder.FindRepository());
    site.Build();
    if (args is ["serve"])
        site.Serve();
    return 0;
}
catch (SiteException error)
{
    Console.Error.WriteLine(error.Message);
    return 1;
}
